// The guests and kegs that a gap has lost, in `quarantine list` and `quarantine resolve --all`.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/cli/ingest/quarantine_output.hpp"
#include "central/ingest/settle/quarantine/lost_entries.hpp"

namespace tapline::cli {

[[nodiscard]] nlohmann::ordered_json lost_entries_json(const std::vector<settle::LostEntry>& entries
);

/// Each with the command that decides on it. Times are in the session's zone.
[[nodiscard]] std::string lost_entries_text(
    pg::Session& session,
    const QuarantinePrinter& printer,
    const std::vector<settle::LostEntry>& entries
);

}  // namespace tapline::cli
