// The bars of a chain. Only controller.bar says which bar a device belongs to, and a tap belongs to
// the bar of the device that is enrolled for it. Each change is one transaction.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/opening_hours.hpp"

namespace tapline::fleet {

struct Bar {
    std::string name;
    std::optional<std::string> time_zone;
    std::optional<OpeningHours> hours;
    std::optional<bool> open_now;      ///< absent if the hours are unknown
    std::vector<std::string> devices;  ///< without revoked and retired ones
    std::vector<std::int64_t> taps;
};

/// The operator's input. An empty text keeps the stored value, and "none" clears it.
struct BarUpdate {
    std::string time_zone;
    std::string hours;
    std::vector<std::string> add_devices;
};

/// Sorted by name.
[[nodiscard]] std::vector<Bar> list_bars(pg::Session& session);

/// Throws Error{usage, "unknown_bar"}.
[[nodiscard]] Bar get_bar(pg::Session& session, const std::string& name);

/// Creates or changes a bar. Throws Error{usage, "bad_bar_name" | "bad_time_zone" |
/// "bad_opening_hours" | "time_zone_needed" | "unknown_controller"}.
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
/// bar. Unlike the functions above, it needs only the revision t0009_page.
/// Throws Error{usage, "unknown_controller" | "bad_bar_name"}.
void assign_to_bar(
    pg::Session& session,
    const std::vector<std::string>& devices,
    const std::string& name,
    const std::string& who
);

}  // namespace tapline::fleet
