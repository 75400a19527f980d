// Diagnoses this tap's machine and suggests fixes. It needs neither the daemon nor a network, and
// changes nothing.
#pragma once

#include <chrono>

#include "agent/doctor/group.hpp"
#include "agent/doctor/look.hpp"
#include "agent/service/settings.hpp"
#include "common/config.hpp"

namespace tapline::doctor {

inline constexpr std::chrono::seconds usual_time_limit{60};
inline constexpr std::chrono::seconds usual_quick_check{4};

struct Scope {
    Look look;
    service::Flags flags;  ///< journals empty: those of the settings
    Environment environment;
    std::chrono::seconds time_limit = usual_time_limit;    ///< of all checks together
    std::chrono::seconds quick_check = usual_quick_check;  ///< of one journal's integrity
    /// A good answer of the backend that is younger than this saves a probe.
    std::chrono::seconds backend_age{0};
};

/// Always the same checks in the same order, those of a journal once for each; what can't be looked
/// at is there too, as `skip` or `unknown`. Each group of checks runs in a process of its own,
/// which as root becomes the owner of the journal that it opens; so journals may belong to several
/// users, and a card that doesn't answer holds up nothing but the checks of it.
[[nodiscard]] Report examine(const Scope& scope);

/// Makes the cheap checks `backend` and `tap_program`, which say whether a guest can be served.
[[nodiscard]] Report check_serving(const Scope& scope, const std::vector<std::string>& journals);

struct Troubles {
    Report problems;
    bool is_complete = false;  ///< every check had a result
};

/// Returns the problems that `status` lists, without those that central sees by itself. `serving`
/// comes from check_serving().
[[nodiscard]] Troubles find_troubles(const Scope& scope, const Report& serving);

/// Error{usage, "not_enrolled"}; Error{unreachable} unless central has stored them.
void send_findings(const service::Settings& settings, const Troubles& troubles);

}  // namespace tapline::doctor
