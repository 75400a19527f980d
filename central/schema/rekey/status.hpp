// How far a conversion is. The database alone tells, so no revision files are needed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/rekey/conversion.hpp"
#include "central/schema/revision/half_done.hpp"

namespace tapline::rekey {

struct Position {
    Conversion conversion;
    std::size_t whole = 0;  ///< so many of Conversion::steps are applied in full, at least one
    std::optional<revision::HalfDone> half;  ///< the step after those, on its way up or down
    bool running = false;                    ///< a runner works on the database now

    [[nodiscard]] std::string last_whole() const { return conversion.steps().at(whole - 1); }

    /// Of the promotion: its first group.
    [[nodiscard]] bool has_done(Stage stage) const {
        return read_step_name(last_whole())->stage >= stage;
    }
};

/// Of the newest conversion; nullopt: the database has none.
[[nodiscard]] std::optional<Position> find_position(pg::Session& session);
/// Throws Error{refused, "no_conversion"} instead.
[[nodiscard]] Position position_of(pg::Session& session);

/// What the catalog has of a table's conversion.
struct Parts {
    bool has_columns = false;
    Names idle_triggers;  ///< missing or disabled
    Names unfit_indexes;  ///< missing or invalid
    Names unproven_keys;  ///< foreign keys that are missing or not validated
    Names nullable;       ///< new columns whose old one is NOT NULL
    bool promoted = false;
};

[[nodiscard]] Parts parts_of(
    pg::Session& session, const Conversion& conversion, const Member& member
);

struct TableStatus {
    std::string table;
    std::string phase;  ///< untouched, expanded, filled, indexed, dual, promoted, contracted
    std::int64_t rows_left = 0;
};

/// Counts the unfilled rows of each table until the fill is done.
[[nodiscard]] std::vector<TableStatus> table_statuses(
    pg::Session& session, const Position& position
);

/// Rows per second, observed for two seconds; nullopt: no fill makes progress.
[[nodiscard]] std::optional<std::int64_t> fill_rate(pg::Session& session, const Position& position);

struct OldUse {
    std::string table;
    std::string program;  ///< application_name
    std::string how;      ///< write, read, or hidden from this role
    std::int64_t seconds_ago = 0;
};

inline constexpr int max_old_uses = 200;

/// The most recent first.
[[nodiscard]] std::vector<OldUse> old_uses(pg::Session& session, const Position& position);
/// Stores the open sessions whose last statement named an old column. No trigger sees a read.
void note_old_sessions(pg::Session& session, const Position& position);

}  // namespace tapline::rekey
