// The options of `setup`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/cli/ops/change_common.hpp"
#include "central/ops/setup/local_files.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

struct SetupOptions {
    setup::Answers answers;
    bool one_person = false;
    bool team = false;
    bool charges = false;
    bool only_records = false;
    bool no_start = false;
    std::string controller = "bar-1";
    std::vector<std::int64_t> taps;
    std::string bar;
    std::vector<std::string> accept;
    std::string recovery_key;
    std::string root = "/";
    ChangeOptions change;
};

/// `options` must outlive the command.
void add_setup_options(Command& command, SetupOptions& options);

}  // namespace tapline::cli
