// Reads the state of central and its fleet. Blocking. It needs only the privileges of the gateway's
// or the page's role, and reads none of the bar's rows. Times get the session's TimeZone.
#pragma once

#include <functional>

#include "central/db/pg/session.hpp"
#include "central/ops/health/idle_taps.hpp"
#include "central/ops/health/state.hpp"

namespace tapline::health {

inline constexpr std::int64_t max_devices = 100'000;

/// Call it outside a transaction. A part that fails is named in State::unread; only a lost
/// connection throws. A caller that reads repeatedly keeps `idle_taps` between its calls.
[[nodiscard]] State read_state(pg::Session& session, IdleTapFinder& idle_taps);

/// The same without devices, pours and rollouts.
[[nodiscard]] State read_server_state(pg::Session& session);

/// Fills State::stale_roles, for `status` and the doctor. Central's own roles may not see that.
void read_stale_grants(pg::Session& session, State& state);

/// Runs `read`, and notes its failure in State::unread. While a migration locks some tables, the
/// other parts are needed most.
void read_part(
    pg::Session& session, State& state, const char* name, const std::function<void()>& read
);

/// Sorted by name, without what IdleTapFinder sets. only: one name, or nullopt for all.
/// Throws Error{data, "too_many_rows"} beyond max_devices.
[[nodiscard]] std::vector<Device> read_devices(
    pg::Session& session, const std::optional<std::string>& only
);

/// Returns nullopt if the fleet has no user revisions.
[[nodiscard]] std::optional<RolloutStatus> read_rollout(pg::Session& session);

/// The 100 codes that have waited longest.
[[nodiscard]] std::vector<QuarantineKind> read_quarantine_kinds(pg::Session& session);

/// The newest 1,000.
[[nodiscard]] std::vector<VerifiedBackup> read_verified_backups(pg::Session& session);

[[nodiscard]] When read_now(pg::Session& session);

/// A time in any form that PostgreSQL reads, as it prints it in the session's zone. Empty stays
/// empty.
[[nodiscard]] std::string in_zone(pg::Session& session, const std::string& time);

}  // namespace tapline::health
