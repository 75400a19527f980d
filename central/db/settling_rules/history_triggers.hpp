// Triggers on the bar's tables record who held a card, which keg was on a tap, and what a beer
// cost. Late pours are charged by that history, so central watches whether it is recorded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// A history that may lack changes.
struct HistoryLapse {
    std::string subject;     ///< cards, kegs or prices
    std::string table;       ///< the history's, in the schema tapline
    std::string repair_sql;  ///< empty if its triggers work again
    bool is_stored = false;  ///< store_history_lapses() has found the triggers off already
    bool is_absent = false;  ///< no trigger has ever recorded it, or the rules don't read it
    /// Microseconds since 1970; nullopt means until now. A change that wasn't recorded falsifies
    /// all earlier times too, so the start of a lapse doesn't matter.
    std::optional<std::int64_t> until_us;
};

/// Reads the catalog and the stored lapses. It takes no lock on the bar's tables.
[[nodiscard]] pg::Pending queue_history_lapses(pg::Session& session);

/// Decodes that result, and keeps the histories that these rules need.
[[nodiscard]] std::vector<HistoryLapse> lapses_for_rules(
    const pg::Result& found, const Rules& rules
);

/// Stores what the catalog shows now, so that a lapse is still known when the triggers are back. It
/// writes only after a change.
void store_history_lapses(pg::Session& session);

/// Makes a bar's own rules read each history that they need and that a trigger records.
void read_recorded_histories(pg::Session& session, Rules& rules);

struct AddedHistory {
    std::string subject;
    std::string column;  ///< "dispensers.barrel_no"; empty if tapline can't tell what to record
};

/// Creates the triggers for the histories that a bar's own rules need, in the caller's transaction.
/// If the bar has had pours, the time before them is a lapse.
[[nodiscard]] std::vector<AddedHistory> add_history_triggers(
    pg::Session& session, const Rules& rules
);

}  // namespace tapline::bar
