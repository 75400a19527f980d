#include "central/ops/change/correction.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/rollback/restore_rights.hpp"
#include "central/schema/revision/step.hpp"

namespace tapline::change {

namespace {

/// The rehearsed copy lacks those rows, so its downgrade proves nothing about them.
bool has_written_pages(const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    return std::ranges::any_of(
        revision::HalfDoneLedger(session).all(revision::LineageName::app),
        [](const revision::HalfDone& step) { return step.rows > 0; }
    );
}

}  // namespace

std::optional<Planned> plan_correction(
    const ChangeContext& context, const Change& change, const revision::LineageSet& set
) {
    const Plan& plan = change.planned();
    if (change.backup.empty() || !plan.conversion.empty() || has_planned_steps(plan, set)) {
        return std::nullopt;
    }
    Plan corrected = plan;
    corrected.steps = step_keys(set, steps_to_target(plan, set, plan.begins_at));
    const auto left = steps_to_do(corrected, set, heads_now(set, context.connect));
    if (!left ||
        !std::ranges::equal(plan.steps, corrected.steps, {}, &PlannedStep::id, &PlannedStep::id) ||
        !std::equal(
            plan.steps.begin(), plan.steps.end() - std::ssize(*left), corrected.steps.begin()
        )) {
        return std::nullopt;
    }
    pg::Session session(context.connect);
    for (const revision::PartStep& step : *left) {
        const revision::DatabaseLineage& part = set[step.part];
        if (const auto begun = revision::HalfDoneLedger(session).find(part.name, step.step.id)) {
            revision::require_resumable(*begun, part.lineage.at(step.step.id));
        }
    }
    return plan_again(context.connect, context.settings, plan, set);
}

Rehearsal rehearse_correction(
    const ChangeContext& context,
    Record& record,
    const Planned& corrected,
    const revision::LineageSet& set
) {
    const backup::Store store(context.backups);
    const std::string id = fold(record).backup;
    if (!std::filesystem::exists(store.dump(id))) {
        throw Error(
            ErrorKind::refused,
            "no_backup",
            fmt::format(
                "the correction is rehearsed on the backup {}, which isn't in {}",
                id,
                store.directory().string()
            ),
            fmt::format(
                "run this on the machine that began {}, or copy the files {}.* from there",
                record.id(),
                id
            )
        );
    }
    const backup::TrialCopy copy = backup::restore_for_trial(
        store, store.read(id), context.work, context.choose_trial_place(), context.restore_jobs
    );
    Rehearsal result = rehearse_plan(context, record, corrected.plan, set, copy);
    if (result.has_downgrade() && has_written_pages(context.connect) &&
        !missing_restore_right(context.connect)) {
        result.downgrade_proven = false;
        result.downgrade_loses.clear();
        result.downgrade_failure = "a batch step wrote rows before it was corrected";
    }
    if (result.passed && !is_blocked_by_lint(corrected.plan, result)) {
        // After a kill between these two, the files still differ from the plan.
        record_rehearsal(record, result);
        record.add(EventKind::planned, corrected.plan, plan_files(corrected));
    }
    return result;
}

}  // namespace tapline::change
