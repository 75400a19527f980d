// Reads the local endpoint's settings and asks the running endpoint for its state.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "agent/doctor/look.hpp"
#include "agent/endpoint/authorisation.hpp"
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
    std::string backend_error;                 ///< empty if the backend works
    std::uint32_t uid = 0;
    std::optional<endpoint::AuthorisationFailure> failure;
};

/// Returns nullopt unless tapline's endpoint answers at `url`. Only loopback addresses are asked.
[[nodiscard]] std::optional<EndpointState> query_endpoint(
    const std::string& url, std::chrono::milliseconds timeout
);

/// A little longer than the endpoint's probes of the journal and the backend.
inline constexpr std::chrono::seconds query_backend_timeout{9};

/// The same, but the endpoint first probes the backend, unless that answered well within `max_age`.
[[nodiscard]] std::optional<EndpointState> query_backend(
    const std::string& url, std::chrono::seconds max_age
);

[[nodiscard]] bool configures_journal(
    const std::optional<EndpointConfig>& config, const std::filesystem::path& journal
);

/// True if endpoint.toml names the journal, or the command line of a running endpoint does.
[[nodiscard]] bool has_endpoint(const Look& look, const std::filesystem::path& journal);

}  // namespace tapline::doctor
