#include "central/cli/ops/deploy_undo.hpp"

#include <algorithm>
#include <iostream>

#include <fmt/format.h>

#include "central/cli/ops/deploy_journals.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/deploy/undo.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

/// Makes each change of the deployment a step's target. A change that failed, or whose rollback was
/// killed, is open even if none of its revisions is applied.
void assign_changes(Deployment& deployment, const std::vector<deploy::Step>& deployed) {
    std::vector<change::Change> changes = deployment.read_changes();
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
    const auto is_newest = [&changes](const deploy::Step& step) {
        return step.kind == deploy::StepKind::postgresql && !changes.empty() &&
               std::ranges::any_of(
                   changes.back().planned().steps,
                   [&](const change::PlannedStep& each) {
                       return has_item(step.revisions, each.id);
                   }
               );
    };
    std::vector<deploy::Step> steps;
    if (const auto open = std::ranges::find_if(deployed, is_newest);
        open != deployed.end() && std::ranges::none_of(deployment.steps, is_newest)) {
        deployment.steps.insert(deployment.steps.begin(), *open);
    }
    for (const deploy::Step& step : deployment.steps) {
        if (step.kind == deploy::StepKind::journals) {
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
            const auto& rehearsal = changes.back().rehearsal;
            std::cout << fmt::format(
                "The rehearsed rollback of {} is a {}.\n",
                changes.back().id,
                rehearsal && rehearsal->downgrade_proven ? "downgrade" : "restore of its backup"
            );
            steps.push_back({step.kind, changes.back().id, step.revisions});
        }
    }
    deployment.steps = std::move(steps);
}

std::string undo_losses_text(
    const Deployment& deployment, const std::vector<deploy::Loss>& losses
) {
    std::string text;
    for (const deploy::Loss& loss : losses) {
        text += fmt::format(
            "  {}: the values of {}\n", printable(loss.name), counted(loss.rows, "row")
        );
    }
    for (const deploy::Step& step : deployment.steps) {
        for (const std::string& name : step.removed) {
            text += fmt::format("  {} in the journals\n", printable(name));
        }
    }
    return (text.empty() ? "It drops no table or column.\n" : "It drops:\n" + text) +
           (deployment.is_production
                ? "Pours and charges stay. A rollback that would lose anything else stops and "
                  "lists it.\n"
                : "Outside production, a downgrade brings no dropped values back.\n");
}

void require_accepted(const DeployOptions& options, const std::vector<deploy::Loss>& losses) {
    std::string flags;
    for (const deploy::Loss& loss : losses) {
        if (loss.rows > 0 && !has_item(options.lose, loss.name)) {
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
void accept_undo_losses(Deployment& deployment, const std::vector<deploy::Loss>& losses) {
    DeployOptions& options = deployment.options;
    const bool is_asked = deployment.is_production
                              ? options.apply.common.confirm.empty() && can_ask_for_word()
                              : Confirmation().asks(deployment.context);
    for (const deploy::Loss& loss : is_asked ? losses : std::vector<deploy::Loss>()) {
        options.lose.push_back(loss.name);
    }
    require_accepted(options, losses);
    deployment.confirm("this undoes the last deployment");
    Confirmation{.yes = deployment.is_production}.require(deployment.context, [] { return ""; });
    pg::Session session = deployment.connect();
    deploy::record_undo(session, revision::who());
}

void undo_postgresql(const Deployment& deployment, const deploy::Step& step) {
    if (deployment.is_production) {
        ChangeOptions options = deployment.options.apply.common;
        options.id = step.target;
        options.revisions = deployment.options.directory;
        undo_change(
            deployment.context,
            options,
            deployment.options.lose,
            deployment.options.apply.run.migration.hold
        );
        deployment.grant_rights();
        return;
    }
    // Values may have arrived while the journals were rolled back.
    pg::Session session = deployment.connect();
    const deploy::State state = deploy::read_state(session, deployment.files, deployment.lineages);
    const auto losses = deploy::plan_undo(session, deployment.files, state).losses;
    require_accepted(deployment.options, losses);
    for (const std::string& id : step.revisions) {
        // Without the branch, it would also revert the parent's other children.
        const auto& parents = deployment.files.app.at(id).revises;
        deployment.migrate_directly(
            id + "@" + (parents.empty() ? "base" : parents.front()), revision::Direction::downgrade
        );
    }
}

}  // namespace

DeployResult undo_deployment(Deployment& deployment) {
    deploy::UndoPlan plan;
    {
        pg::Session session = deployment.connect();
        plan = deploy::plan_undo(session, deployment.files, deployment.state);
        deployment.steps = plan.steps;
        const deploy::LastDeployment last = deploy::last_deployment(session);
        std::cout << fmt::format(
            "The last deployment was started by {} at {}.\n", printable(last.who), last.at
        );
        if (deployment.is_production) {
            assign_changes(deployment, last.steps);
        }
    }
    if (deployment.steps.empty()) {
        return std::nullopt;
    }
    std::cout << deployment.plan_text() << undo_losses_text(deployment, plan.losses) << std::flush;
    if (deployment.options.dry_run) {
        return std::nullopt;
    }
    if (auto stop = deployment.require_window()) {
        return stop;
    }
    // The taps' earlier program may need a column that an earlier step brings back.
    if (auto stop = deployment.require_updated_taps(deployment.steps.front())) {
        return stop;
    }
    accept_undo_losses(deployment, plan.losses);
    for (const deploy::Step& step : deployment.steps) {
        DeployResult stop = deployment.require_updated_taps(step);
        if (step.kind == deploy::StepKind::postgresql) {
            undo_postgresql(deployment, step);
        } else if (!stop) {
            stop = roll_back_journals(deployment, step);
        }
        if (stop) {
            return stop;
        }
    }
    if (!deployment.state.manages_app) {
        std::cout << "Alembic may now downgrade what these journal revisions required.\n";
    }
    return std::nullopt;
}

}  // namespace tapline::cli
