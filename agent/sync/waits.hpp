// Durations shared by several loops in this folder.
#pragma once

#include <chrono>

namespace tapline::sync {

/// A wait that ends because something happens, not because it is over.
inline constexpr std::chrono::milliseconds forever = std::chrono::hours(24);
/// Before a journal that somebody else writes is tried again.
inline constexpr std::chrono::milliseconds busy_pause{50};
/// The time that the watchdog allows for a migration or a salvage. A large file takes long.
inline constexpr std::chrono::milliseconds maintenance_limit = std::chrono::hours(1);

}  // namespace tapline::sync
