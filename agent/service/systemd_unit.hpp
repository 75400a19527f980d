// The agent's service, as the package installs it and a handover switches it on.
#pragma once

namespace tapline::service {

inline constexpr const char* systemctl = "/usr/bin/systemctl";
inline constexpr const char* unit = "tapline-agent.service";
/// Without it the unit doesn't start: it says whose the journals are.
inline constexpr const char* drop_in_file =
    "/etc/systemd/system/tapline-agent.service.d/journal.conf";
inline constexpr const char* unit_directory = "/etc/systemd/system";
/// It points the tap's unit at the endpoint.
/// Drop-ins apply in the order of their names, and this one must follow override.conf.
inline constexpr const char* tap_drop_in_name = "zz-tapline.conf";
/// There while systemd is what runs the services (sd_booted(3)).
inline constexpr const char* systemd_runs = "/run/systemd/system";

}  // namespace tapline::service
