// Starts the local endpoint and points the tap's program at it. Every step can be repeated.
#pragma once

#include <string>
#include <vector>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/handover/handover.hpp"
#include "agent/handover/steps.hpp"
#include "agent/handover/tap_unit.hpp"

namespace tapline::handover {

struct RedirectPlan {
    Tap tap;
    doctor::EndpointConfig config;
    bool follows_unit = false;  ///< the backend's address comes from the tap's own settings
    std::string obstacle;       ///< why the endpoint won't be set up; empty if it will
};

/// Changes nothing. Throws Error{refused, "endpoint_conflict"} if the endpoint is in use with
/// other addresses.
[[nodiscard]] RedirectPlan plan_redirect(const Order& order);

/// Whether the endpoint is configured as planned and the tap's program calls it.
[[nodiscard]] bool is_redirected(const RedirectPlan& plan);

/// The steps that don't affect the tap yet. Both arguments must outlive them.
[[nodiscard]] std::vector<Step> preparation_steps(const RedirectPlan& plan, const Order& order);

/// The steps that switch the tap over. The agent must serve the journal by then, or the tap would
/// stop after its next pour.
[[nodiscard]] std::vector<Step> redirect_steps(const RedirectPlan& plan, const Order& order);

/// Gives the endpoint the backend that the tap's unit is configured for now. Throws
/// Error{usage, "backend_url"} and keeps the old address if the new one is unusable.
void refresh_backend(const doctor::Look& look, const std::string& unit);

}  // namespace tapline::handover
