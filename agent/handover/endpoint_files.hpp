// The names and contents of the files that point a tap at the local endpoint. Pure.
#pragma once

#include <string>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/service/systemd_unit.hpp"

namespace tapline::handover {

// The package's prerm and postrm name these too.
inline constexpr const char* endpoint_socket = "tapline-endpoint.socket";
inline constexpr const char* endpoint_service = "tapline-endpoint.service";
inline constexpr const char* endpoint_socket_drop_in =
    "/etc/systemd/system/tapline-endpoint.socket.d/listen.conf";
inline constexpr const char* endpoint_service_drop_in =
    "/etc/systemd/system/tapline-endpoint.service.d/journal.conf";
inline constexpr const char* tap_environment_file = "/etc/tapline/tap.env";
using service::tap_drop_in_name;
using service::unit_directory;

[[nodiscard]] std::string tap_drop_in_path(const std::string& unit);

[[nodiscard]] std::string endpoint_config_text(const doctor::EndpointConfig& config);
[[nodiscard]] std::string socket_drop_in_text(const doctor::EndpointConfig& config);

/// With `agent_program`, each start of the unit copies its own SERVER_URL to the endpoint.
[[nodiscard]] std::string tap_drop_in_text(
    const std::string& endpoint_url, const std::string& agent_program
);

/// Accepts http(s)://HOST[:PORT][/PATH], without a user or a password.
[[nodiscard]] bool is_backend_url(const std::string& url);
/// Accepts 127.0.0.1:PORT.
[[nodiscard]] bool is_listen_address(const std::string& address);

}  // namespace tapline::handover
