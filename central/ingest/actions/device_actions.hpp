// A person's decisions on devices, for the commands and the page alike. Those that take one step,
// such as fleet::revoke(), need no function here.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/fleet/shared_taps.hpp"
#include "common/row_hash.hpp"

namespace tapline::actions {

struct TokenRequest {
    fleet::Invitee device;
    std::chrono::seconds lifetime;
    RowHash root;  ///< the fingerprint of the fleet's CA
    std::string central_url;
};

struct DeviceToken {
    std::string token;
    std::string command;  ///< to be run on the device
    fleet::Invitation invitation;
    std::vector<fleet::SharedTap> shared_taps;
};

/// Throws as fleet::invite().
[[nodiscard]] DeviceToken make_token(
    pg::Session& session, const TokenRequest& request, const std::string& who
);

struct Approval {
    std::set<std::string> approved;
    std::vector<fleet::WaitingDevice> sharing;  ///< approved, though another device has their tap
    std::vector<fleet::WaitingDevice> skipped;  ///< for that reason
};

/// Says what approving these devices would do. No names stand for all that came from an image,
/// except those that share a tap.
[[nodiscard]] Approval plan_approval(pg::Session& session, const std::vector<std::string>& names);

/// Approves devices that a person saw in that list. Throws Error{refused, "devices_changed"} if one
/// of them has left it.
void approve_listed(
    pg::Session& session,
    const std::vector<std::string>& names,
    const std::string& who,
    const std::string& bar_name
);

struct RemovalEffect {
    std::string status;
    std::int64_t unsent_pours = 0;
};

/// What revoking or retiring would leave behind, of the whole device or of one journal. Throws
/// Error{usage, "unknown_controller" | "unknown_journal"}.
[[nodiscard]] RemovalEffect preview_removal(
    pg::Session& session, const std::string& name, const std::string& journal_id
);

/// The device's wrong clock is no longer a problem. Throws Error{usage, "unknown_controller"} or
/// Error{refused, "clock_is_right"}.
void mark_clock_seen(pg::Session& session, const std::string& name, const std::string& who);

struct BarMove {
    std::vector<std::string> devices;
    std::string bar;      ///< empty: none
    std::string since{};  ///< a day, a time or "always"; empty: now
};

/// Returns and throws as fleet::assign_to_bar(). The session must be in the page's zone.
std::map<std::string, std::int64_t> move_to_bar(
    pg::Session& session, BarMove move, const std::string& who
);

struct NewBar {
    bool is_new = false;
    std::string similar{};  ///< an existing bar that may have been meant
};

[[nodiscard]] NewBar check_new_bar(pg::Session& session, const std::string& name);

}  // namespace tapline::actions
