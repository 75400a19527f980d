// What a deployment is asked to do, how it reaches its operator, and how it ends.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/compat/blockers.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ops/change/apply.hpp"
#include "central/ops/deploy/steps.hpp"
#include "central/schema/migration/migrate.hpp"
#include "common/error.hpp"

namespace tapline::deploy {

inline constexpr int waits_exit_code = 6;

struct Request {
    std::string directory{};
    std::vector<std::string> stages{};  ///< the setting deploy.stages
    std::vector<std::string> assume_applied{};
    std::vector<std::string> lose{};
    change::PlanRequest plan{};           ///< its title and window
    std::chrono::milliseconds timeout{};  ///< of each wait for devices
    bool dry_run = false;
    bool undo = false;
    bool by_downgrade = false;  ///< although it doesn't bring all data back
    bool widen = false;
    bool when_closed = false;
    bool taps_updated = false;
    bool contract = false;
    bool end_utc_mode = false;
};

/// Why a deployment ends before its last step.
struct Stop {
    std::string reason;  ///< a code of docs/reference/deploy.md
    std::string text;
    int exit_code = waits_exit_code;
};

using Result = std::optional<Stop>;

/// The person or job that runs the deployment.
class Operator {
  public:
    Operator() = default;
    Operator(const Operator&) = delete;
    Operator& operator=(const Operator&) = delete;
    virtual ~Operator() = default;

    virtual void report(std::string_view lines) = 0;
    virtual void warn(std::string_view lines) = 0;
    virtual void show_devices(const std::vector<rollout::JournalStatus>& changed) = 0;
    virtual void show_rollout(const rollout::Overview& overview) = 0;
    virtual void show_blockers(const std::vector<compat::Blocker>& blockers) = 0;

    /// Whether a person will answer the next confirmation, and so see what precedes it.
    [[nodiscard]] virtual bool is_asked(bool is_production) const = 0;
    /// False if nobody is there to answer.
    [[nodiscard]] virtual bool agrees(const std::string& question) = 0;
    /// These two throw Error{refused, "not_confirmed"}. The word is asked for only once.
    virtual void require_word(const std::string& database, const std::string& what) = 0;
    virtual void require_yes() = 0;

    // The commands that a deployment is made of. Each asks and reports as it does by itself.

    /// Throws if a revision fails. Returns why they couldn't be run, if so.
    [[nodiscard]] virtual std::optional<Error> verify_journal_revisions() = 0;
    virtual void migrate(
        const revision::LineageSelection& files, const migration::Request& request
    ) = 0;
    [[nodiscard]] virtual change::ApplyResult apply_change(
        const change::PlanRequest& request, const std::function<void()>& on_confirmed
    ) = 0;
    /// Restarts this machine's central if it still runs the package from before an upgrade.
    virtual void restart_outdated_service() = 0;
    virtual void undo_change(const std::string& id, const Request& request) = 0;
};

}  // namespace tapline::deploy
