// Keeps a program's own table connected to `pours` (docs/reference/own-table.md). A journal has one
// source at most, whose definition is in _tapline_source and in the ledger (source_ledger.hpp).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/source/source_sql.hpp"

namespace tapline::journal {

/// A catch-up reads the whole table while the program's writes wait, as in a migration.
inline constexpr std::chrono::milliseconds max_catch_up_time{2'000};

inline constexpr std::size_t max_named_keys = 5;

/// As ConnectRequest::unpaid, it leaves out the rows that resemble a sent one.
inline constexpr std::string_view all_rows = "1";

struct ConnectRequest {
    Source source;
    /// An SQL condition that says which of the earlier or doubtful rows are to be copied.
    std::optional<std::string> unpaid{};
    std::optional<std::chrono::milliseconds> time_limit = max_catch_up_time;
    bool accepts_changes = true;  ///< rows that were corrected after sending are no longer reported
    /// An SQL condition that says which sent rows are to be copied again, with their first ids.
    std::optional<std::string> resend{};
};

struct ConnectReport {
    std::int64_t copied = 0;
    std::int64_t sent_before = 0;  ///< called unpaid, but left out because they resemble a sent row
    std::vector<std::string> replaced_triggers{};  ///< those that were written by hand
    /// The rows that can't be resent, and their last few keys, because a restore loses the newest.
    std::int64_t not_resent = 0;
    std::vector<std::string> not_resent_keys{};
};

/// The newer of the file's and the ledger's. Throws Error{refused, "newer_source"}.
[[nodiscard]] std::optional<Source> read_source(Database& database);

/// Finds what connect_source() would refuse at first, also before adoption. Throws as it does.
void check_request(Database& database, const ConnectRequest& request);

/// Does all of it in one transaction. Throws Error{usage, "unpaid_unknown"}, Error{storage_busy,
/// "table_too_large"}, and as check_source().
ConnectReport connect_source(Database& database, ConnectRequest request);

/// Stops copying this table, or any if it is empty, and no longer reports its lost triggers.
void disconnect_source(Database& database, const std::string& table);

/// Drops the triggers if they would fail the program's writes. The file needn't be a journal.
void drop_unusable_triggers(Database& database);

/// Call it after each change of the schema. It restores lost triggers and copies the rows that they
/// have missed. Returns how many. If it can't, source_problem() says why.
std::int64_t restore_source(
    Database& database, std::chrono::milliseconds time_limit = max_catch_up_time
);

/// For a salvage, after which the program uses the keys of lost rows again. Call it in a
/// transaction.
void repair_source_list(Database& database, bool is_list_incomplete);

struct SourceProblem {
    std::string what;
    std::string advice;
    const char* code = "source_table";
};

/// Only reads.
[[nodiscard]] std::optional<SourceProblem> source_problem(Database& database);

}  // namespace tapline::journal
