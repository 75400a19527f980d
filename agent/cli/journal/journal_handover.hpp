#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "agent/handover/handover.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

struct HandoverArguments {
    handover::Order order;
    std::string root = "/";
    std::int64_t wait_s = handover::usual_wait.count();
    std::string refresh_unit;
    bool undo = false;
    bool keep_agent = false;
    bool json = false;
};

/// Returns the result for --json. Without that flag it also prints the result as text.
[[nodiscard]] nlohmann::json run_handover(const HandoverArguments& arguments);

/// The options that `journal handover` shares with `setup`.
void add_handover_options(Command& command, HandoverArguments& arguments);

/// `tapline-agent journal handover`. Both references outlive the parsing.
void add_journal_handover(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
