// Decides what needs attention. `status`, the page and the alerts all show this list, with the
// remedies of the catalogue. Pure.
#pragma once

#include <string_view>

#include "central/ops/health/state.hpp"
#include "common/error.hpp"
#include "common/problem_catalog.hpp"

namespace tapline::health {

struct Problem {
    std::string kind;  ///< a name in kinds.hpp
    /// Tells it from others of its kind, and doesn't change while the problem lasts.
    std::string key{};
    When since{};
    std::string subject{};  ///< {0} in its summary
    std::string detail{};   ///< {1} in its summary
    std::string bar{};
    std::string device{};
    /// Orders those of a kind that have no time: the least is the most urgent. For an outage, it is
    /// the length in seconds.
    std::int64_t margin = 0;
    std::string advice{};        ///< the remedy of a finding or a stored check, as it was sent
    bool can_roll_back = false;  ///< `rollout rollback` would undo the failed rollout

    // Each of these is set only if it differs from that of the kind.
    std::string code{};
    std::optional<ProblemSeverity> severity{};
    std::string command{};
};

/// Returns all of them, also those that the owner has accepted (assessment.hpp).
[[nodiscard]] std::vector<Problem> find_problems(const State& state);

[[nodiscard]] bool is_backup_overdue(const State& state);
void add_backup_faults(const std::vector<VerifiedBackup>& backups, std::vector<Problem>& problems);

/// Whether a hold or another program's transaction explains why pours wait on the devices.
[[nodiscard]] bool is_settling_blocked(const State& state);

/// Whether nobody could pour when the bar opens, so that it can't wait until then.
[[nodiscard]] bool stops_opening(const Problem& problem);

/// The gravest first. held: as is_settling_blocked().
[[nodiscard]] std::vector<Problem> problems_of(const Device& device, When now, bool held);

/// Returns the problem of a rollout that a failure has stopped or an operator has paused.
[[nodiscard]] std::optional<Problem> rollout_problem(const std::optional<RolloutStatus>& status);

/// Adds the devices that get no later revision: they wait to drop a column, or have an unpublished
/// revision.
void add_stuck_devices(const rollout::Overview& overview, std::vector<Problem>& problems);

/// The only problem that `status` and the doctor show of a database that the gate refuses.
/// obstacle: from access::find_schema_obstacle().
[[nodiscard]] Problem schema_problem(const Error& obstacle);

[[nodiscard]] Problem value_problem(const pours::ValueProblem& found, When now);

/// False if the part of the state that would show this kind of problem couldn't be read.
[[nodiscard]] bool was_checked(const State& state, std::string_view kind);

/// The code in the catalogue, which the agent's `status` and `doctor` use for the same problem.
[[nodiscard]] std::string_view code_of(const Problem& problem);
[[nodiscard]] ProblemSeverity severity_of(const Problem& problem);

/// The command that ends the remedy, or "".
[[nodiscard]] std::string command_of(const Problem& problem);

/// Whether a device or a stored check has supplied the whole remedy, as Problem::advice.
[[nodiscard]] bool has_own_remedy(const Problem& problem);

// Both are one line of English, with control characters escaped.
[[nodiscard]] std::string summary_of(const Problem& problem);
[[nodiscard]] std::string remedy_of(const Problem& problem);

/// As `tapline-agent status` calls it: ample, low, scarce or alarm.
[[nodiscard]] std::string free_space_level(std::int64_t free_bytes);

/// The size of a clock's error in round words, such as "3 days".
[[nodiscard]] std::string clock_error_text(std::int64_t offset_s);

/// In place of the catalogue's, for a bar without guests, cards and prices.
inline constexpr const char* recording_gap_advice =
    "The taps resend their pours. Repeat what you changed in that period, such as kegs, "
    "corrections, "
    "accounts and devices.";

}  // namespace tapline::health
