// Verifies that the old sync loop is off: writes a test pour and watches whether the loop takes it.
#pragma once

#include <chrono>
#include <string>

#include "agent/doctor/group.hpp"
#include "agent/doctor/look.hpp"

namespace tapline::handover {

struct Trial {
    std::string journal;
    doctor::Look look;
    std::chrono::seconds wait{};
};

/// `lock` and `old_loop`. Becomes the journal's owner and takes the agent's lock, so that nobody
/// but a loop changes a pour's marks. The test pour is `new` as long as it is watched, because that
/// is the one status which a loop takes; a tap of the releases since 2026-02-25 refuses to pour
/// meanwhile. So it becomes `held` after one round of the loop, at the first mark, or when the
/// parent process ends. The rest of the time is spent waiting for a pour of the tap's own.
[[nodiscard]] doctor::Group trial_group(const Trial& trial);

/// Only `lock`, for a handover that needs no test pour.
[[nodiscard]] doctor::Group lock_group(const std::string& journal);

/// Test pours that a killed trial left `new` become `held`; tells nothing.
[[nodiscard]] doctor::Group clean_up_group(const std::string& journal);

}  // namespace tapline::handover
