// Operator actions on controllers: admit them, assign their taps and revoke them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

inline constexpr int max_code_attempts = 5;
inline constexpr std::size_t max_taps = 500;

struct Invitee {
    std::string name;
    std::vector<std::int64_t> taps;
    std::string bar;  ///< empty: the device stays where it is
};

struct Invitation {
    std::string code;  ///< shown once, kept nowhere
    std::string expires_at;
    std::vector<std::int64_t> taps;  ///< that it may report for afterwards; empty: every one
    bool replaces_device =
        false;  ///< one that works; nothing changes for it until the code is used
};

/// Throws the usage errors of invite(), without a database.
void check_invitation(const Invitee& device);

/// Makes the controller if it is new and gives it a code; codes not used yet are cancelled. Empty
/// taps: those that it has, and every one for a new one; set_taps widens.
/// Error{usage, "bad_controller_name" | "too_many_taps" | "bad_bar_name"}; Error{refused,
/// "retired"}.
[[nodiscard]] Invitation invite(
    pg::Session& session,
    const Invitee& device,
    std::chrono::seconds lifetime,
    const std::string& who
);

/// The same without a bar.
[[nodiscard]] Invitation invite(
    pg::Session& session,
    const std::string& name,
    const std::vector<std::int64_t>& taps,
    std::chrono::seconds lifetime,
    const std::string& who
);

struct ListedController {
    std::string name;
    std::string status;
    std::string reason;
    std::string by;
    std::string agent_version;
    std::optional<std::string> last_seen;  ///< absent: invited, and never came
    std::vector<std::int64_t> taps;
    std::optional<std::string> certificate_until;  ///< of the newest one that is valid
    std::int64_t pending_certificates = 0;
    std::optional<std::string> code_until;  ///< a code that can still be used
};

[[nodiscard]] std::vector<ListedController> list_controllers(pg::Session& session);

/// From the next request on (5 s at most) the controller's certificates are refused; open codes are
/// cancelled. Its journals and cursors stay. False: it was shut out already; who did that and why
/// stays on record. A retired one stays retired, and its certificates are refused.
/// Error{usage, "unknown_controller"}.
bool revoke(
    pg::Session& session, const std::string& name, const std::string& reason, const std::string& who
);

/// Admits devices that enrolled with an image token or are unknown after a restore: all or none.
/// Error{usage, "unknown_controller"}; Error{refused, "nothing_pending"}.
void approve(
    pg::Session& session,
    const std::set<std::string>& names,
    const std::string& who,
    const std::string& bar_name = ""
);

/// Replaces the list; an empty one means every tap. Error{usage, "unknown_controller"}.
void set_taps(
    pg::Session& session,
    const std::string& name,
    const std::vector<std::int64_t>& taps,
    const std::string& who
);

}  // namespace tapline::fleet
