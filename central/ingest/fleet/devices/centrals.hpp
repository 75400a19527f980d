// The centrals that serve this database. Each keeps a row in tapline.central up to date.
#pragma once

#include <cstdint>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

/// The longest pause between two reports. A central that reports more often says so in its row.
inline constexpr std::int64_t central_report_s = 30;
inline constexpr std::int64_t central_silent_after_s = 3 * central_report_s;

/// Whether the running centrals have different roots, or sign with different CAs.
[[nodiscard]] bool centrals_differ_in_trust(pg::Session& session);

/// A central that still runs returns with its next report. Throws Error{usage, "unknown_central"}.
void forget_central(pg::Session& session, const std::string& name);

}  // namespace tapline::fleet
