// The bars of a chain. controller.bar says where a device is now, and a trigger records its moves.
// A tap belongs to the bar of the device that is enrolled for it. Each change is one transaction.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/devices/opening_hours.hpp"

namespace tapline::fleet {

struct Bar {
    std::string name;
    std::optional<std::string> time_zone;
    std::optional<OpeningHours> hours;
    std::optional<bool> open_now;      ///< absent if the hours are unknown
    std::vector<std::string> devices;  ///< without revoked and retired ones
    std::vector<std::int64_t> taps;
    int day_start_minute = 0;  ///< given, or taken from the hours
};

/// The operator's input. An empty text keeps the stored value, and "none" clears it.
struct BarUpdate {
    std::string time_zone;
    std::string hours;
    std::string day_start;
    std::vector<std::string> add_devices;
};

/// Says that devices were in a bar before the command that assigns them.
struct Backdating {
    std::optional<std::int64_t> since_us;  ///< absent: always
    /// For a move on a given day: when each bar starts that day. A device doesn't leave its old bar
    /// before then, or it would take the end of the previous night along.
    std::map<std::string, std::int64_t> day_starts_us{};
};

/// Throws Error{usage, "bad_bar_name"}.
void check_bar_name(const std::string& name);

/// In natural order, without removed bars.
[[nodiscard]] std::vector<std::string> bar_names(pg::Session& session);

/// The stored name of the bar that a typed name means. A new name is only trimmed.
[[nodiscard]] std::string bar_spelling(pg::Session& session, const std::string& name);

/// In natural order, without removed bars.
[[nodiscard]] std::vector<Bar> list_bars(pg::Session& session);

/// Throws Error{usage, "unknown_bar"}.
[[nodiscard]] Bar get_bar(pg::Session& session, const std::string& name);

/// Creates or changes a bar. Throws Error{usage, "bad_bar_name" | "bad_time_zone" |
/// "bad_opening_hours" | "bad_day_start" | "time_zone_needed" | "unknown_controller"}.
Bar set_bar(
    pg::Session& session, const std::string& name, const BarUpdate& update, const std::string& who
);

/// Throws Error{usage, "unknown_bar" | "bad_bar_name"} or Error{refused, "bar_exists"}.
Bar rename_bar(
    pg::Session& session,
    const std::string& name,
    const std::string& new_name,
    const std::string& who
);

/// Throws Error{usage, "unknown_bar"} or Error{refused, "bar_has_devices"}.
void remove_bar(pg::Session& session, const std::string& name, const std::string& who);

/// Moves devices to a bar, which is created if it is new. An empty name takes them out of their
/// bar.
/// Throws Error{usage, "unknown_controller" | "bad_bar_name" | "future_move"}.
/// With a backdated time, it returns when each device moved, in microseconds.
std::map<std::string, std::int64_t> assign_to_bar(
    pg::Session& session,
    const std::vector<std::string>& devices,
    const std::string& name,
    const std::string& who,
    const std::optional<Backdating>& backdating = std::nullopt
);

// The rest run in the caller's transaction.

/// Creates the bar unless it exists, and locks it. A removed bar comes back with its past.
void create_bar(pg::Session& session, const std::string& name);

/// Moves a device that is being enrolled. An empty name leaves it where it is.
void place_device(
    pg::Session& session, const std::string& device, const std::string& name, const std::string& who
);

/// Deletes a bar that has no devices, or marks it as removed if past pours may belong to it.
void drop_empty_bar(pg::Session& session, const std::string& name);

}  // namespace tapline::fleet
