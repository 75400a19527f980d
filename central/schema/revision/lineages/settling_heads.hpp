// At which revisions this program settles, for `serve` and for a rehearsal's replay.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::revision {

/// Settling needs only the first of these. Whatever needs a later one checks for it itself.
inline constexpr std::array<std::string_view, 18> settling_revisions{
    "t0008_rules",
    "t0009_page",
    "t0010_triggers",
    "t0011_pour_time",
    "t0012_gaps",
    "t0013_corrections",
    "t0014_periods",
    "t0015_bars",
    "t0016_rollouts",
    "t0017_pour_values",
    "t0018_fleet",
    "t0019_server",
    "t0020_indexes",
    "t0021_bar_days",
    "t0022_bookings",
    "t0023_checks",
    "t0024_values",
    "t0025_kegs"};

/// heads: of the lineage's files.
[[nodiscard]] inline bool suffices_for_settling(
    const std::vector<std::string>& applied, const std::vector<std::string>& heads
) {
    if (applied.size() != 1 || heads.size() != 1 || applied == heads) {
        return applied == heads;
    }
    const auto* head = std::ranges::find(settling_revisions, heads.front());
    return head != settling_revisions.end() &&
           std::ranges::find(settling_revisions, applied.front()) < head;
}

}  // namespace tapline::revision
