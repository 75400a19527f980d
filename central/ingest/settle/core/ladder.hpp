// Decides how to handle the batches affected by a failure. Pure.
#pragma once

#include <chrono>
#include <string_view>

#include "common/error.hpp"

namespace tapline::settle {

enum class Fault {
    row,      ///< some row's content or a rule of the schema: found row by row, kept in quarantine
    wait,     ///< a lock, a deadlock, a cancelled statement: the batch alone waits and comes again
    session,  ///< the connection, the disk, a read-only server: nobody's fault, all come again
    schema,   ///< no settling rules fit the bar's tables: all come again, the session stays
};

/// An SQLSTATE (PostgreSQL, Appendix A) that isn't known to pass by itself is the row's fault, so
/// that a code of the bar's own can't stop a tap. outage.hpp tells whether every pour gets it.
[[nodiscard]] Fault classify(std::string_view sqlstate) noexcept;
[[nodiscard]] Fault classify(const Error& error) noexcept;

/// A journal that made a group fail stays off the fast lane for this long.
inline constexpr std::chrono::seconds penalty{30};
/// In the second try, batch by batch on the fast lane, a blocked batch may cost the others this
/// much.
inline constexpr std::chrono::milliseconds retry_lock_timeout{50};
/// Rows committed together on the slow lane; bounds how long it holds locks that others want.
inline constexpr std::chrono::milliseconds slow_commit_after{100};

}  // namespace tapline::settle
