// What the parts of `deploy` share: its options and files, the confirmation, and the ways to stop.
#pragma once

#include <optional>

#include "central/cli/ops/change_apply.hpp"
#include "central/ops/deploy/stages.hpp"
#include "central/ops/deploy/steps.hpp"

namespace tapline::cli {

inline constexpr int deploy_waits_exit_code = 6;

struct DeployOptions {
    ApplyOptions apply;
    std::string directory;
    std::vector<std::string> assume_applied;
    std::vector<std::string> lose;
    std::string timeout = "10m";
    bool dry_run = false;
    bool undo = false;
    bool widen = false;
    bool when_closed = false;
    bool taps_updated = false;
    bool contract = false;
};

/// Why the command ends before its last step.
struct DeployStop {
    std::string reason;  ///< a code of docs/deploy.md
    std::string text;
    int exit_code = deploy_waits_exit_code;
};

using DeployResult = std::optional<DeployStop>;

/// It keeps no session, because an undo may replace the database.
struct Deployment {
    Context& context;
    DeployOptions options;
    rollout::Publication files{};
    revision::LineageSet lineages{};  ///< those that tapline migrates
    deploy::State state{};
    std::vector<deploy::Step> steps{};
    std::vector<deploy::StageSize> stages{};
    std::string database{};  ///< empty in a dry run without one
    bool is_production = false;

    [[nodiscard]] pg::Session connect() const { return pg::Session(context.connect_options()); }

    [[nodiscard]] std::string plan_text() const;
    /// In production, asks for the confirmation word unless it has been given.
    void confirm(const std::string& what);
    /// Runs `upgrade` or `downgrade`.
    void migrate_directly(const std::string& target, revision::Direction direction) const;
    void grant_rights() const;
    /// Throws Error{refused, "bad_rules"} if PostgreSQL finds the settling rules invalid.
    void require_valid_rules() const;
    /// Stops outside --from and --until. A production change has its own gate for that.
    [[nodiscard]] DeployResult require_window() const;
    /// This database's changes, the oldest first, also those of other centrals. None outside
    /// production.
    [[nodiscard]] std::vector<change::Change> read_changes() const;
    /// Stops if the step removes something, until the operator vouches for the taps' programs.
    [[nodiscard]] DeployResult require_updated_taps(const deploy::Step& step) const;
};

}  // namespace tapline::cli
