// Reads the local endpoint's settings and asks the running endpoint for its state.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "agent/doctor/look.hpp"
#include "agent/endpoint/settings.hpp"

namespace tapline::doctor {

inline constexpr const char* endpoint_config_file = endpoint::default_config_path.data();

struct EndpointConfig {
    std::string backend;
    std::vector<std::string> journals;
    std::string listen{endpoint::default_listen};
    bool refresh_screens = false;
    bool backend_fallback = true;

    [[nodiscard]] std::string url() const { return "http://" + listen; }

    bool operator==(const EndpointConfig&) const = default;
};

/// Returns nullopt if there is no endpoint.toml. Invalid lines are ignored, so that a handover can
/// still be repaired or undone.
[[nodiscard]] std::optional<EndpointConfig> read_endpoint_config(const Look& look);

struct EndpointState {
    std::string backend;
    std::vector<std::string> journals;
    std::vector<std::string> intercepted_ids;  ///< the last pours that the tap's sender posted
    std::int64_t booked_by_backend = 0;        ///< since the endpoint started
};

/// Returns nullopt unless tapline's endpoint answers at `url`. Only loopback addresses are asked.
[[nodiscard]] std::optional<EndpointState> query_endpoint(
    const std::string& url, std::chrono::milliseconds timeout
);

/// Sends the emergency-stop poll through the endpoint. It carries no token, so a refusal by the
/// backend counts as an answer.
[[nodiscard]] bool endpoint_reaches_backend(const std::string& url);

}  // namespace tapline::doctor
