// Decides whether a pour depends on history that the bar's triggers didn't record. Pure. Times are
// microseconds since 1970 UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "central/db/settling_rules/history_triggers.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Whether the valid `row`, which started at `from_us` or later, may have ended more than a few
/// seconds ago. Otherwise today's holder, keg and price are its own, and it needs no history.
[[nodiscard]] bool is_late(const SettleRow& row, std::int64_t from_us, std::int64_t now_us);

/// Returns why a late row is in doubt, unless every part that a lapse may have falsified is given.
[[nodiscard]] std::optional<Rejection> doubt_from_lapses(
    const std::vector<bar::HistoryLapse>& lapses,
    const SettleRow& row,
    std::int64_t from_us,
    const DecideOptions& options
);

}  // namespace tapline::settle
