// Decides what the list of problems proves: which problems the owner has accepted, and which checks
// have no result. "All is well" needs no open problem and no such check. Pure.
#pragma once

#include "central/ops/health/problems.hpp"

namespace tapline::health {

/// The caller's alerts.ignore and that of each running central, so that every machine agrees.
[[nodiscard]] std::vector<std::string> accepted_names(const State& state);

/// Takes the accepted problems out, and returns their codes. A critical one can't be accepted.
std::vector<std::string> remove_accepted(
    const std::vector<std::string>& accepted, std::vector<Problem>& problems
);

/// Finds the problems of single devices, as the list of all has them.
class DeviceRules {
  public:
    explicit DeviceRules(const State& state)
        : now_(state.now),
          is_blocked_(is_settling_blocked(state)),
          accepted_(accepted_names(state)) {}

    [[nodiscard]] std::vector<Problem> open_problems_of(const Device& device) const;

  private:
    When now_;
    bool is_blocked_;
    std::vector<std::string> accepted_;
};

/// The names of the devices that lack a fresh result of their own checks.
[[nodiscard]] std::vector<std::string> unchecked_devices(const State& state);

/// The checks that apply but have no fresh result, by their ids. They raise no alarm.
[[nodiscard]] std::vector<std::string> find_unchecked(const State& state);

/// nullptr if tapline-backup.service has never stored an outcome.
[[nodiscard]] const checks::Check* last_run_of_backup_unit(const State& state);

/// Whether that unit has run, or a central runs as the packages' unit.
[[nodiscard]] bool has_backup_unit(const State& state);

/// Adds the bad and the overdue ones among State::checks.
void add_stored_problems(const State& state, std::vector<Problem>& problems);

}  // namespace tapline::health
