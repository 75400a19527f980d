// What "in service", "silent" and "waiting" mean, for every query about the fleet.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace tapline::compat {

[[nodiscard]] inline bool is_in_service(std::string_view status) {
    return status != "revoked" && status != "retired";
}

/// The longest time between two hellos, unless a device says that it is slower.
inline constexpr std::int64_t default_heartbeat_s = 60;

/// A device is silent once it has missed two hellos and this time has passed too. People see it
/// soon; a rollback allows for a short outage.
inline constexpr std::int64_t missed_hellos = 2;
inline constexpr std::int64_t short_grace_s = 60;
inline constexpr std::int64_t long_grace_s = 600;

[[nodiscard]] constexpr std::int64_t silent_after_s(std::int64_t heartbeat_s) {
    return missed_hellos * heartbeat_s + short_grace_s;
}

/// Expands these terms in SQL of ours. They work at every level of the schema. The argument is the
/// alias of a row of tapline.controller (c) or tapline.journal (j).
///   @in_service(c)  The device is neither revoked nor retired.
///   @in_use(j)      The journal isn't retired, or has reported since.
///   @silent(j)      It has sent no hello for long_grace_s, plus missed_hellos on a metered link.
///   @replaced(j)    Its device has gone on with another journal: on another Pi, after a new
///                   enrolment, or for as long as it takes to be silent. A report ends this.
///   @gone(j)        It is retired or replaced, or its device is out of service.
///   @waiting(j)     The backlog of its last hello, less the pours that have arrived since.
[[nodiscard]] std::string fleet_sql(std::string_view sql);

/// The whole command, which leaves the device and its other journals in service.
[[nodiscard]] std::string retire_journal_command(
    const std::string& device, const std::string& journal_id
);

}  // namespace tapline::compat
