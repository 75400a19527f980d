// Decides when to check again for a commit whose pages are written but not yet synced.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace tapline::sync {

inline constexpr std::chrono::microseconds min_commit_poll{300};
inline constexpr std::chrono::microseconds max_commit_poll{5'000};
/// A writer that keeps its lock for longer without writing isn't syncing. Its COMMIT will write.
inline constexpr std::chrono::seconds max_sync_time{30};

/// Takes the times since the first and the last write under the writer's lock. Returns nullopt
/// when the regular poll takes over.
[[nodiscard]] constexpr std::optional<std::chrono::nanoseconds> next_commit_poll(
    std::chrono::nanoseconds since_first_write, std::chrono::nanoseconds since_last_write
) {
    if (since_last_write >= max_sync_time) {
        return std::nullopt;
    }
    return std::clamp<std::chrono::nanoseconds>(
        since_first_write / 2, min_commit_poll, max_commit_poll
    );
}

}  // namespace tapline::sync
