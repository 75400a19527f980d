// Makes sure that the running centrals can settle with what a deployment installs, and that the
// added columns get the values that central holds.
#pragma once

#include "central/db/settling_rules/choose.hpp"
#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

class SettlingGuard {
  public:
    explicit SettlingGuard(const Deployment& deployment);

    /// Stores the rules that Alembic's revisions lack, grants what the rules need, and checks them.
    /// `rollout` is the step for the journals that starts next, if any. Throws Error{refused,
    /// "bad_rules" | "missing_grants" | "unknown_schema"}, but only warns if there is no such step
    /// and no central is running.
    void require_settling(const Step* rollout = nullptr);

    void grant_rights() const;

    /// Also names the values that reach no column.
    void fill_columns();

  private:
    void note_rules(pg::Session& session);

    const Deployment& deployment_;
    std::size_t deployed_;  ///< how many journal revisions have had their rules stored
    bar::Chosen last_{};
    std::chrono::steady_clock::time_point rules_known_at_{};
    bool can_settle_ = false;
};

}  // namespace tapline::deploy
