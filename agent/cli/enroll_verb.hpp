// `tapline-agent enroll`: gets this device's certificate.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "agent/service/settings.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

struct EnrollArguments {
    service::Flags flags;
    std::string url;
    bool again = false;
    bool json = false;
    bool unattended = false;
    std::string boot_file;
    std::int64_t wait_s = 0;
};

/// Returns the result for --json. Without that flag it also prints the result as text.
[[nodiscard]] nlohmann::json run_enroll(const EnrollArguments& arguments);

void add_enroll_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
