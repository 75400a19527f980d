#include "central/ops/deploy/run.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/status_text.hpp"
#include "central/ops/deploy/alembic.hpp"
#include "central/ops/deploy/fleet.hpp"
#include "central/ops/deploy/review.hpp"
#include "central/ops/deploy/run_undo.hpp"
#include "central/ops/deploy/settling.hpp"
#include "central/ops/deploy/store.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/shell.hpp"

namespace tapline::deploy {

namespace {

void plan_deployment(Deployment& deployment, const std::vector<change::Change>& changes) {
    State state = deployment.state;
    // A change that was killed after its last revision still has to be verified and closed.
    for (const change::Change& open : changes) {
        if (open.state < change::State::running || change::is_over(open.state)) {
            continue;
        }
        // The change itself judges whether a file that differs is a correction.
        if (std::ranges::any_of(open.planned().steps, [&](const change::PlannedStep& each) {
                return find_file(deployment.files, {}, each.id) == nullptr;
            })) {
            throw Error(
                ErrorKind::refused,
                "other_files",
                open.id + " has begun, and its revisions differ from these files",
                "restore the files, or first run `tapline-central change undo`"
            );
        }
        Step& step = deployment.steps.emplace_back();
        for (const change::PlannedStep& each : open.planned().steps) {
            const revision::Revision* file = find_file(deployment.files, step, each.id);
            step.revisions.push_back(each.id);
            step.is_contract |= state.applied.insert(each.id).second &&
                                (file == nullptr || file->phase == revision::Phase::contract);
        }
    }
    std::ranges::copy(plan_steps(deployment.files, state), std::back_inserter(deployment.steps));
}

void check_journal_files(const Deployment& deployment) {
    const Request& request = deployment.request;
    if (!request.dry_run && deployment.state.released == deployment.files.count) {
        return;
    }
    const auto untested = deployment.person.verify_journal_revisions();
    if (untested && (deployment.environment != access::Environment::dev || request.dry_run)) {
        throw Error(*untested);
    }
    // A change has this gate too, but one person needs no change for the journals alone.
    if (deployment.is_production() && !request.dry_run) {
        if (const change::Gate gate =
                change::files_gate(std::filesystem::weakly_canonical(request.directory));
            !gate.open) {
            throw Error(ErrorKind::refused, "uncommitted", gate.measured, gate.how);
        }
    }
}

void name_pending_devices(const Deployment& deployment) {
    pg::Session session = deployment.connect();
    if (deployment.files.count == 0 || !has_rollouts(session)) {
        return;
    }
    std::vector<std::string> lines;
    for (const std::string& name : read_pending_devices(session)) {
        lines.push_back(fmt::format(
            "note: {} gets no revision until you approve it: tapline-central devices approve {}",
            printable(name),
            printable(in_shell_quotes(name))
        ));
    }
    deployment.person.warn(lines.empty() ? "" : first_few(lines, 10, "\n") + "\n");
}

void name_several_heads(const Deployment& deployment) {
    const revision::Lineage& app = deployment.files.app;
    const auto heads = revision::main_heads(app, app.heads());
    if (deployment.state.manages_app && heads.size() > 1) {
        deployment.person.warn(fmt::format(
            "note: the revisions have several heads, and all are deployed: {}. `tapline-central "
            "merge heads` joins them\n",
            first_few(heads, 5)
        ));
    }
}

class Runner {
  public:
    Runner(Deployment& deployment, const std::vector<change::Change>& changes)
        : deployment_(deployment), reviewer_(deployment, changes), settling_(deployment) {}

    Result run() {
        if (deployment_.request.when_closed) {
            restrict_to_closing_time(deployment_);
        }
        Result stop = run_steps();
        if (!stop && deployment_.files.count > 0) {
            stop = await_all_devices(deployment_);
        }
        // What is installed gets its values, also if the taps or Alembic keep the rest waiting.
        if (!stop || stop->exit_code == 0 ||
            (stop->exit_code == waits_exit_code && !is_held_back_)) {
            settling_.require_settling();
            settling_.fill_columns();
        }
        return stop;
    }

  private:
    Result run_steps() {
        Result waiting;
        bool is_contract_blocked = false;
        for (std::span<Step> rest = deployment_.steps; !rest.empty(); rest = rest.subspan(1)) {
            const Step& step = rest.front();
            if (std::exchange(is_contract_blocked, false) && step.kind == StepKind::postgresql) {
                continue;
            }
            Result stop = run_step(rest);
            if (stop && step.kind == StepKind::fleet && step.is_retirement &&
                stop->reason != "paused") {
                is_contract_blocked = true;
                waiting = waiting ? waiting : stop;
            } else if (stop = stop ? stop : stop_if_interrupted(); stop) {
                return stop;
            }
        }
        return waiting;
    }

    Result run_step(std::span<Step> rest) {
        Step& step = rest.front();
        // An open change may be keeping pours waiting, so it is finished in any case.
        if (auto stop = step.target.empty() ? std::nullopt : stop_if_paused(deployment_)) {
            return stop;
        }
        record_word_about_taps();
        if (step.kind == StepKind::fleet || step.kind == StepKind::alembic) {
            const Result stop = stop_before(step, deployment_.read_facts(step));
            return stop ? stop : await_contract(deployment_, step);
        }
        is_held_back_ = true;
        if (auto stop = pass_gates(rest)) {
            return stop;
        }
        step.is_left_over = false;
        return step.kind == StepKind::postgresql ? migrate_postgresql(rest)
                                                 : migrate_journals(step);
    }

    Result pass_gates(std::span<Step> rest) {
        const Step& step = rest.front();
        Facts facts = deployment_.read_facts(step);
        // People approve before the window opens.
        const bool approves_early =
            deployment_.is_production() && !std::exchange(facts.closed_window, "").empty();
        if (auto stop = stop_before(step, facts)) {
            return stop;
        }
        if (auto stop = step.target.empty() ? Result() : reviewer_.review(rest)) {
            return stop;
        }
        facts.closed_window = approves_early ? deployment_.read_facts(step).closed_window : "";
        facts.is_attended = !step.is_contract || is_attended(step);
        return stop_before(step, facts);
    }

    Result migrate_postgresql(std::span<const Step> rest) {
        if (deployment_.is_production()) {
            const auto begin = [this] {
                record();
                deployment_.has_begun_postgresql = true;
            };
            if (auto stop = reviewer_.apply(rest, begin)) {
                return stop;
            }
        } else {
            record();
            deployment_.migrate_directly(
                {.target = rest.front().target,
                 .is_rehearsed = reviewer_.has_passed_lint(rest.front())}
            );
        }
        is_held_back_ = false;
        settling_.require_settling();
        return std::nullopt;
    }

    Result migrate_journals(const Step& step) {
        if (deployment_.is_production()) {
            deployment_.person.require_word(
                deployment_.database, "this migrates production journals to " + step.target
            );
        }
        is_held_back_ = false;
        record();
        settling_.require_settling(&step);
        return roll_out_in_stages(deployment_, step);
    }

    /// A word that was typed before a long wait, or that stands in a script, shows nobody's
    /// presence.
    [[nodiscard]] bool is_attended(const Step& step) const {
        if (deployment_.request.contract ||
            (deployment_.is_production() && deployment_.person.is_asked(true))) {
            return true;
        }
        std::string sql;
        for (const std::string& id : step.revisions) {
            const revision::Revision* file = find_file(deployment_.files, step, id);
            sql += file == nullptr ? id + "\n" : terminal_text(file->upgrade.raw);
        }
        return deployment_.person.agrees(sql + "Run this contract now?");
    }

    /// The contract may run months later, and through another command.
    void record_word_about_taps() const {
        pg::Session session = deployment_.connect();
        for (const Step& step : deployment_.steps) {
            if (deployment_.request.taps_updated && step.needs_updated_taps &&
                has_rollouts(session)) {
                rollout::record_taps_updated(session, step.target, revision::who());
            }
        }
    }

    void record() const {
        pg::Session session = deployment_.connect();
        record_deployment(session, deployment_.files, deployment_.steps, revision::who());
    }

    [[nodiscard]] Result stop_if_interrupted() const {
        return deployment_.is_interrupted()
                   ? Stop{"interrupted", "It was interrupted. Devices go on migrating."}
                   : Result();
    }

    Deployment& deployment_;
    Reviewer reviewer_;
    SettlingGuard settling_;
    bool is_held_back_ = false;  ///< the next step hasn't been approved or confirmed
};

Result deploy_files(Deployment& deployment) {
    check_journal_files(deployment);
    const std::vector<change::Change> changes = deployment.read_changes();
    plan_deployment(deployment, changes);
    if (deployment.site && !deployment.steps.empty()) {
        pg::Session session = deployment.connect();
        deployment.person.warn(check_unfinished_undo(session, deployment.files, deployment.steps));
    }
    deployment.person.warn(removal_warnings(deployment.files, deployment.state));
    name_several_heads(deployment);
    deployment.person.report(deployment.plan_text());
    if (deployment.site) {
        name_pending_devices(deployment);
    }
    if (deployment.site && !deployment.state.manages_app && !deployment.state.applied.empty()) {
        pg::Session session = deployment.connect();
        check_column_rules(session, deployment.files, deployment.state.released);
    }
    if (!deployment.request.dry_run) {
        return explain_stop(deployment, Runner(deployment, changes).run());
    }
    if (!deployment.steps.empty() && deployment.steps.front().target.empty()) {
        deployment.not_rehearsed = deployment.steps.front().revisions;
        deployment.person.warn(
            "NOT REHEARSED: the plan, because a change has begun and must be finished first\n"
        );
        return std::nullopt;
    }
    return deployment.steps.empty() ? Result()
                                    : Reviewer(deployment, changes).rehearse(deployment.steps);
}

std::string success_text(const Deployment& deployment) {
    if (deployment.request.dry_run) {
        return deployment.steps.empty() ? "No step is left to start."
                                        : "This was a dry run, so nothing was changed.";
    }
    if (deployment.request.undo) {
        // The devices may have finished between two runs, so an empty plan gets the advice too.
        return fmt::format(
            "{} Fix or delete the files of its revisions before the next deployment. Recent "
            "backups need those files, so then run `tapline-central backup take`.",
            deployment.steps.empty() ? "Nothing of it is left to undo." : "The plan is undone."
        );
    }
    return deployment.state.manages_app ? "PostgreSQL and every journal have the newest revisions."
                                        : "Every journal has the newest revision.";
}

}  // namespace

Stop run_without_files(Deployment& deployment) {
    return explain_stop(deployment, std::nullopt)
        .value_or(Stop{"", "This bar has no revisions of its own, so none is missing.", 0});
}

Stop run(Deployment& deployment) {
    deployment.read();
    if (!deployment.request.plan.accept.empty() && !deployment.is_production()) {
        throw Error(
            ErrorKind::usage,
            "accept",
            "`deploy` accepts differences only in production",
            "here, run `tapline-central stamp REVISION --accept 'OBJECT=WHY'` with the revision "
            "that `current` shows"
        );
    }
    const Result stop =
        deployment.request.undo ? undo_deployment(deployment) : deploy_files(deployment);
    if (deployment.is_production()) {
        deployment.person.warn(change::retained_databases_text(
            [&deployment] { return deployment.context().connect; }, deployment.database
        ));
    }
    // The fill of the added columns may have been cut short.
    if ((!stop || stop->exit_code == 0) && deployment.is_interrupted()) {
        return {"interrupted", "It was interrupted, and may not have finished. Run it again."};
    }
    return stop.value_or(Stop{"", success_text(deployment), 0});
}

}  // namespace tapline::deploy
