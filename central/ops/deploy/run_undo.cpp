#include "central/ops/deploy/run_undo.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/deploy/fleet.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/deploy/settling.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/deploy/undo.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::deploy {

namespace {

/// A later change, such as a hotfix, stays if it needs nothing of the deployment's changes.
void drop_staying_changes(std::vector<change::Change>& changes, const std::vector<Step>& deployed) {
    std::vector<change::Change> own;
    std::erase_if(changes, [&](const change::Change& each) {
        const revision::IdSet ids = change::planned_ids(each.planned());
        if (std::ranges::any_of(deployed, [&ids](const Step& step) {
                return step.kind == StepKind::postgresql &&
                       std::ranges::any_of(step.revisions, [&ids](const auto& id) {
                           return ids.contains(id);
                       });
            })) {
            own.push_back(each);
            return false;
        }
        return !own.empty() && std::ranges::all_of(own, [&each](const change::Change& earlier) {
            return change::can_stay(each, earlier);
        });
    });
}

const char* method_text(const Deployment& deployment, const change::Change& change) {
    const auto& rehearsal = change.rehearsal;
    if (!rehearsal || !rehearsal->has_downgrade()) {
        return "restore of its backup";
    }
    return rehearsal->downgrade_proven || deployment.request.by_downgrade
               ? "downgrade"
               : "restore of its backup, or a downgrade that loses data (--downgrade)";
}

/// Makes each change of the deployment a step's target. A change that failed, or whose rollback was
/// killed, is open even if none of its revisions is applied.
void assign_changes(
    Deployment& deployment, std::vector<change::Change> changes, const std::vector<Step>& deployed
) {
    if (!changes.empty() && changes.back().state < change::State::running) {
        throw Error(
            ErrorKind::refused,
            "change_open",
            fmt::format("{} is planned, and hasn't run", changes.back().id),
            fmt::format(
                "cancel it with `tapline-central change abandon {} --reason WHY`; an undo reverses "
                "what was deployed before it",
                changes.back().id
            )
        );
    }
    std::erase_if(changes, [](const change::Change& each) {
        return each.state < change::State::running || each.state >= change::State::recovered;
    });
    // The files that the changes were planned with may not know a later revision.
    for (change::Change& each : changes) {
        if (each.plan && !each.plan->files.empty()) {
            each.plan->files = deployment.request.directory;
        }
    }
    drop_staying_changes(changes, deployed);
    const auto is_newest = [&changes](const Step& step) {
        return step.kind == StepKind::postgresql && !changes.empty() &&
               std::ranges::any_of(
                   changes.back().planned().steps,
                   [&](const change::PlannedStep& each) {
                       return std::ranges::contains(step.revisions, each.id);
                   }
               );
    };
    std::vector<Step> steps;
    if (const auto open = std::ranges::find_if(deployed, is_newest);
        open != deployed.end() && std::ranges::none_of(deployment.steps, is_newest)) {
        deployment.steps.insert(deployment.steps.begin(), *open);
    }
    for (const Step& step : deployment.steps) {
        if (step.kind == StepKind::journals) {
            steps.push_back(step);
        } else if (!is_newest(step)) {
            throw Error(
                ErrorKind::refused,
                "not_the_newest",
                fmt::format("{} wasn't applied by the newest change", step.revisions.front()),
                "`tapline-central change list` shows the changes; undo the later ones first"
            );
        }
        for (; is_newest(step); changes.pop_back()) {
            deployment.person.report(fmt::format(
                "The rehearsed rollback of {} is a {}.\n",
                changes.back().id,
                method_text(deployment, changes.back())
            ));
            steps.push_back({step.kind, changes.back().id, step.revisions});
        }
    }
    deployment.steps = std::move(steps);
}

std::string undo_losses_text(const Deployment& deployment, const std::vector<Loss>& losses) {
    std::string text;
    for (const Loss& loss : losses) {
        text += fmt::format(
            "  {}: the values of {}\n", printable(loss.name), counted(loss.rows, "row")
        );
    }
    for (const Step& step : deployment.steps) {
        for (const std::string& name : step.removed) {
            text += fmt::format("  {} in the journals\n", printable(name));
        }
    }
    return (text.empty() ? "It drops no table or column.\n" : "It drops:\n" + text) +
           (deployment.is_production()
                ? "Settled pours stay as they are. A rollback that would lose anything else stops "
                  "and "
                  "lists it.\n"
                : "Outside production, a downgrade brings no dropped values back, and the rows "
                  "that it updates or deletes aren't listed.\n");
}

void require_accepted(const Request& options, const std::vector<Loss>& losses) {
    std::string flags;
    for (const Loss& loss : losses) {
        if (loss.rows > 0 && !std::ranges::contains(options.lose, loss.name)) {
            flags += " --lose " + in_shell_quotes(loss.name);
        }
    }
    if (!flags.empty()) {
        throw Error(
            ErrorKind::refused,
            "would_be_lost",
            "the undo would drop values from PostgreSQL, and stops before that",
            "to accept the loss, repeat the command and add" + flags
        );
    }
}

/// As with `change undo`, only a person who has seen the list accepts it without naming it.
void accept_undo_losses(Deployment& deployment, const std::vector<Loss>& losses) {
    Request& options = deployment.request;
    const bool is_asked = deployment.person.is_asked(deployment.is_production());
    for (const Loss& loss : is_asked ? losses : std::vector<Loss>()) {
        options.lose.push_back(loss.name);
    }
    require_accepted(options, losses);
    if (deployment.is_production()) {
        deployment.person.require_word(deployment.database, "this undoes the last deployment");
    } else {
        deployment.person.require_yes();
    }
    pg::Session session = deployment.connect();
    record_undo(session, revision::who());
}

void undo_postgresql(Deployment& deployment, const Step& step) {
    if (deployment.is_production()) {
        deployment.has_begun_postgresql = true;
        deployment.person.undo_change(step.target, deployment.request);
        return;
    }
    // Values may have arrived while the journals were rolled back.
    pg::Session session = deployment.connect();
    const State state = read_state(session, deployment.files, deployment.lineages);
    const auto losses = plan_undo(session, deployment.files, state).losses;
    require_accepted(deployment.request, losses);
    const revision::IdSet reverted(step.revisions.begin(), step.revisions.end());
    change::require_others_stand(deployment.lineages, reverted, deployment.context().connect);
    revision::RunOptions run = deployment.context().run;
    run.discard_rows = true;  // Its losses have been accepted.
    deployment.has_begun_postgresql = true;
    revision::Runner(deployment.lineages, run).revert(reverted);
}

/// Production's changes check the schema themselves. Elsewhere people edit it by hand, so only the
/// differences that the undo has caused count.
class SchemaCheck {
  public:
    explicit SchemaCheck(const Deployment& deployment) : deployment_(deployment) {
        if (deployment.is_production()) {
            return;
        }
        try {
            before_ = read_drift();
        } catch (const Error& error) {
            deployment.person.warn(
                fmt::format("warning: the schema can't be checked: {}\n", printable(error.what()))
            );
        }
    }

    void require_reverted() const {
        if (!before_) {
            return;
        }
        std::vector<catalog::Finding> drift = read_drift();
        std::erase_if(drift, [this](const catalog::Finding& finding) {
            return std::ranges::count(*before_, finding.object, &catalog::Finding::object) > 0;
        });
        change::require_reverted_schema(
            deployment_.context().connect,
            drift,
            {},
            "the revisions are reverted; mend their downgrade, and the schema with "
            "`tapline-central check --sql`"
        );
    }

  private:
    [[nodiscard]] std::vector<catalog::Finding> read_drift() const {
        change::Plan files;
        files.files = deployment_.request.directory;
        const change::ChangeContext& site = deployment_.context();
        return change::drift_of(deployment_.lineages, files, site.connect, *site.work.catalogs);
    }

    const Deployment& deployment_;
    std::optional<std::vector<catalog::Finding>> before_;
};

}  // namespace

Result undo_deployment(Deployment& deployment) {
    UndoPlan plan;
    {
        pg::Session session = deployment.connect();
        // This also fetches the records of other machines.
        const std::vector<change::Change> changes = deployment.read_changes();
        if (deployment.is_production()) {
            refuse_lost_undo(session, deployment.context().settings.directory);
        }
        plan = plan_undo(session, deployment.files, deployment.state);
        deployment.steps = plan.steps;
        const LastDeployment last = last_deployment(session);
        deployment.person.report(fmt::format(
            "The last deployment was started by {} at {}.\n", printable(last.who), last.at
        ));
        if (deployment.is_production()) {
            assign_changes(deployment, changes, last.steps);
        }
    }
    if (deployment.steps.empty()) {
        // An earlier undo may have been interrupted while it filled a column that came back.
        if (!deployment.request.dry_run) {
            SettlingGuard settling(deployment);
            settling.require_settling();
            settling.fill_columns();
        }
        return std::nullopt;
    }
    deployment.person.report(deployment.plan_text() + undo_losses_text(deployment, plan.losses));
    if (deployment.request.dry_run) {
        return std::nullopt;
    }
    // The taps' earlier program may need a column that an earlier step brings back.
    if (auto stop = stop_before(
            deployment.steps.front(), deployment.read_facts(deployment.steps.front())
        )) {
        return stop;
    }
    accept_undo_losses(deployment, plan.losses);
    SettlingGuard settling(deployment);
    for (const Step& step : deployment.steps) {
        if (step.kind == StepKind::postgresql) {
            const SchemaCheck schema(deployment);
            undo_postgresql(deployment, step);
            settling.grant_rights();
            schema.require_reverted();
            continue;
        }
        Facts facts = deployment.read_facts(step);
        facts.closed_window.clear();  // An undo that has begun is finished.
        Result stop = stop_before(step, facts);
        if (stop = stop ? stop : roll_back_journals(deployment, step); stop) {
            return stop;
        }
    }
    settling.require_settling();
    settling.fill_columns();
    if (!deployment.state.manages_app) {
        deployment.person.report(
            "Alembic may now downgrade what these journal revisions required.\n"
        );
    }
    return std::nullopt;
}

}  // namespace tapline::deploy
