// _tapline_drift: the changes that the tap's program made to `pours`, and the agent repaired.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

inline constexpr std::string_view drift_table = "_tapline_drift";
inline constexpr std::int64_t max_drift_records = 20;
/// Central grants 12 an hour, and a tap may migrate at each of its starts.
inline constexpr std::int64_t max_drift_epochs_per_hour = 4;
inline constexpr std::string_view drift_advice =
    "Ask the tap's developer to change the table with a journal revision instead "
    "(docs/reference/tap-migrations.md).";

struct RepairedDrift {
    std::string repaired_at;  ///< UTC, by the device's clock
    std::string changes;      ///< "column start_ts removed"
    std::int64_t count = 0;   ///< repairs in the journal's life

    [[nodiscard]] std::string describe() const;
};

/// Returns the latest repair, unless it is more than 30 days old.
[[nodiscard]] std::optional<RepairedDrift> recent_drift(Database& database);
[[nodiscard]] bool drift_epoch_due(Database& database);

// Both write in the caller's transaction.
void record_drift(Database& database, std::string_view changes, bool wants_epoch);
void record_drift_epoch(Database& database, std::int64_t epoch);

}  // namespace tapline::journal
