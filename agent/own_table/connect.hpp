// Connects a table, or changes its connection: the work of `journal connect`.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/own_table/source.hpp"

namespace tapline::own_table {

inline constexpr std::size_t max_named_keys = 5;
/// As ConnectRequest::unpaid, it leaves out the rows that resemble a sent one.
inline constexpr std::string_view all_rows = "1";

inline constexpr std::string_view write_to_journal_advice =
    "tapline only reads the table, so it would miss pours. Have the program insert them into a "
    "journal instead, which `tapline-agent setup URL --user NAME` creates.";

struct ConnectRequest {
    Definition definition;
    /// An SQL condition that says which of the earlier or doubtful rows are new pours.
    std::optional<std::string> unpaid{};
    /// An SQL condition that says which sent rows are to be copied again, with their first ids.
    std::optional<std::string> resend{};
    bool is_trial = false;  ///< nothing is stored
};

struct ConnectReport {
    std::int64_t rows = 0;
    std::int64_t volume_ml = 0;
    std::string first_time;
    std::string last_time;
    /// The key, time, tap, volume and card of the oldest and the newest rows.
    std::vector<std::array<std::string, 5>> samples;
    std::vector<std::string> warnings;

    std::int64_t copied = 0;
    std::int64_t copied_ml = 0;
    std::int64_t sent_before = 0;  ///< called unpaid, but left out because they resemble a sent row
    /// The rows that can't be resent, and their last few keys, because a restore loses the newest.
    std::int64_t not_resent = 0;
    std::vector<std::string> not_resent_keys;
};

/// Reads the whole table, in one transaction of the journal. Throws Error{usage, "unpaid_unknown" |
/// "bad_value" | "wrong_unit"}, Error{refused, "rows_not_kept"}, and as TableQuery does.
ConnectReport connect(journal::Database& journal, const ConnectRequest& request);

/// Stops copying. In a file that an older release has connected, it drops the triggers.
void disconnect(journal::Database& journal, const std::string& table);

}  // namespace tapline::own_table
