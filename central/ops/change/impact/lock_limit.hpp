// Lets a step run that lint blocks only for its locks, but no longer than the plan's lock limit.
#pragma once

#include <chrono>
#include <string>

#include "central/ops/plan/plan.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::change {

/// Puts the findings of this step that concern only locks under the limit. A step that commits in
/// pieces stays blocked, because a cancellation would leave it half done. A limit of 0 does
/// nothing.
void place_under_lock_limit(const revision::Revision& step, std::int64_t limit_ms, Plan& plan);

/// Enforces the limit on each attempt of a step's transaction. It uses the server's timeouts, so
/// the locks are also released if this program hangs.
class LockLimit {
  public:
    /// Wraps the callbacks `inside` and `progress` of `run`, and must outlive their use.
    LockLimit(const Plan& plan, revision::RunOptions& run);
    LockLimit(const LockLimit&) = delete;
    LockLimit& operator=(const LockLimit&) = delete;

    /// Upgrades to the plan's target. Throws as Runner, and Error{refused, "lock_limit"}.
    revision::RunReport upgrade(revision::Runner& runner) const;

  private:
    void shorten_timeouts() const;

    const Plan& plan_;
    pg::Session* session_ = nullptr;  ///< null unless the current step is under the limit
    std::string step_;
    std::chrono::steady_clock::time_point deadline_;
};

}  // namespace tapline::change
