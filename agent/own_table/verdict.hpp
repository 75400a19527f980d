// Decides whether a row of the program's table is a new pour (docs/reference/own-table.md). Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "common/pour.hpp"

namespace tapline::own_table {

/// The values of a pour, by the columns of `pours`.
using PourValues = std::map<std::string, Value>;

/// Hashes by which a row is recognised. None of them is 0, which stands for "unknown".
struct Fingerprint {
    /// Of what the table stores. No time zone and no version of SQLite changes these two.
    std::int64_t stored = 0;       ///< all connected columns
    std::int64_t stored_time = 0;  ///< those of the time; 0 if they are all NULL
    /// Of what the expressions give. These survive a migration that converts a column.
    std::int64_t time_us = 0;
    std::int64_t pour = 0;  ///< card, tap and volume
    std::int64_t rest = 0;

    [[nodiscard]] bool has_time() const { return stored_time != 0 || time_us != 0; }
};

/// The numbers are stored.
enum class Delivery {
    skipped = 0,  ///< it was paid before the table was connected
    sent = 1,
    doubted = 2,  ///< it was sent to wait for a person
    due = 3,      ///< its pour was lost with an older release's journal
};

/// One version of a row that has been dealt with.
struct Record {
    std::int64_t id = 0;
    std::string key;
    Fingerprint print;
    std::string pour_id;
    Delivery delivery = Delivery::sent;
    bool is_gone = false;  ///< the table was seen without its key
};

struct RowFacts {
    Fingerprint print;
    /// Records of the row's key: the newest, and one with the same stored values or else time.
    std::optional<Record> latest{};
    std::optional<Record> match{};
    /// A record with the same values under another key; preferably one whose row has left.
    std::optional<Record> twin{};
    bool is_twin_present = false;
    std::int64_t newest_us = 0;     ///< the latest time of all records
    std::int64_t oldest_us = 0;     ///< as in Source, or 0 if the key is a later one
    bool is_restless = false;       ///< it has changed several times within seconds
    bool is_rewritten = false;      ///< a migration may have changed the keys or times of all rows
    bool came_with_others = false;  ///< several keys appeared at once, as after a restore
};

enum class Fate {
    known,
    fresh,
    changed,   ///< it may be a correction of the record, or a new pour
    repeated,  ///< it may be a copy of the record, or a new pour
};

struct Verdict {
    Fate fate = Fate::fresh;
    std::optional<Record> record{};

    [[nodiscard]] bool is_doubtful() const {
        return fate == Fate::changed || fate == Fate::repeated;
    }
};

[[nodiscard]] Verdict decide(const RowFacts& row);

[[nodiscard]] bool is_same_pour(const Fingerprint& row, const Fingerprint& old);
/// Also true if a conversion has only cut off a fraction of a second.
[[nodiscard]] bool is_same_moment(std::int64_t one_us, std::int64_t other_us);

/// A number has the same text whatever its storage class. A blob is given in hexadecimal.
[[nodiscard]] std::string text_of(const Value& value);
[[nodiscard]] std::int64_t hash_of(std::span<const Value> values);

/// Sets time_us, pour and rest.
void add_evaluated(Fingerprint& print, const PourValues& values);

}  // namespace tapline::own_table
