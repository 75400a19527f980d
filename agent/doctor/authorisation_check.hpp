// Explains why a tap's authorisations fail.
#pragma once

#include "agent/doctor/check.hpp"
#include "agent/doctor/local_endpoint.hpp"

namespace tapline::doctor {

inline constexpr const char* authorisation_id = "authorisation";

/// Its text has no counts or times, because central joins the taps that report the same.
[[nodiscard]] Check check_authorisations(const EndpointState& endpoint);

}  // namespace tapline::doctor
