// The connection of a program's own table, its source, as the journal's table _tapline_source
// stores it (docs/reference/own-table.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::own_table {

/// What the options of `journal connect` say.
struct Definition {
    std::string table;
    std::string key;  ///< columns, with commas between them
    /// For columns of `pours`, an SQL expression over the table's columns.
    std::map<std::string, std::string> values;
    std::string condition = "1";  ///< holds once a row is complete

    bool operator==(const Definition&) const = default;
};

/// 0.4.0 and 0.5.0 stored this format in the program's file, and copied its rows with triggers.
inline constexpr std::int64_t trigger_format = 1;
inline constexpr std::int64_t reading_format = 2;

/// Stands for a key until the first reading after a move.
inline constexpr std::int64_t unknown_key = INT64_MAX;

struct Source : Definition {
    std::int64_t format = reading_format;
    std::string id;  ///< random; each pour's id begins with it
    bool is_stopped = false;
    bool has_leftovers = false;  ///< the program's file may still have an older release's objects

    std::int64_t top_key = 0;      ///< the last number that the table has given as a key
    std::int64_t highest_key = 0;  ///< the highest that top_key has ever been
    std::int64_t newest_us = 0;    ///< the latest time of a row
    /// When the table was connected, it had no earlier row and no higher key.
    std::int64_t oldest_us = 0;
    std::int64_t first_top_key = 0;
    std::int64_t read_ms = 0;  ///< Unix time until which every row is accounted for
    bool has_glass = false;    ///< a volume has shown that the unit is millilitres

    std::int64_t lone_rows = 0;  ///< new rows in a row that were the table's only one
    std::int64_t keyless_rows = 0;
    std::string missed_keys;  ///< the first ones that were never seen in the table
    /// Why nothing is copied until a person has said which rows are new.
    std::string question;
    /// Why the table can't be read at present, and what to do.
    std::string failure;
    std::string failure_hint;

    bool operator==(const Source&) const = default;
};

/// Returns nullopt if there is none. Throws Error{refused, "newer_source"}.
[[nodiscard]] std::optional<Source> read_source(journal::Database& database);

/// Call it in a transaction.
void store_source(journal::Database& database, const Source& source);

}  // namespace tapline::own_table
