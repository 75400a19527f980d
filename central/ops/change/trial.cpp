#include "central/ops/change/trial.hpp"

#include "central/db/access/grants.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/stages.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/system/temporary_directory.hpp"

namespace tapline::change {

TrialResult try_change(ChangeContext context, PlanRequest request) {
    if (pg::Session session(context.connect); !access::may_change_schema(session)) {
        return {.obstacle = "this role may not change the schema"};
    }
    // /tmp is often kept in memory, and a dump may be large.
    const TemporaryDirectory scratch(
        process_environment()("TMPDIR").value_or("/var/tmp"), "tapline-trial"
    );
    Settings& settings = context.settings;
    settings.directory = scratch.path() / "changes";
    // Production's roles and tables needn't exist here.
    settings.freeze_role = settings.app_role = settings.gateway_role = settings.page_role = "";
    settings.carry.clear();
    request.is_whole_deployment = true;
    const Lock lock(settings.directory);
    const Planned planned = make_plan(context.connect, settings, settings.directory, request);

    context.backups = scratch.path() / "backups";
    context.work.find_sources = nullptr;
    context.work.reporter = context.run.reporter = Reporter();
    context.run.on_notice = [](const revision::Notice&) {};
    const backup::Store store(context.backups);
    backup::TrialCopy copy;
    try {
        const backup::TrialPlace place = context.choose_trial_place();
        const auto manifest = backup::take(store, context.work, {revision::who(), "", "", true});
        copy =
            backup::restore_for_trial(store, manifest, context.work, place, context.restore_jobs);
    } catch (const Error& error) {
        if (error.code() == "stopped") {
            throw;
        }
        return {.obstacle = error.what()};
    }

    Record record = Record::begin(settings.directory, {revision::who(), ""});
    record.add(EventKind::planned, planned.plan);
    TrialResult result{.error = rehearse_on_copy(context, record, copy).error};
    const Change change = fold(record);
    const revision::LineageSet set = files_to_run(change.planned());
    for (Gate& gate : evaluate_revision_gates({context, change, set})) {
        if (gate.name == "rehearsal") {
            gate.measured = change.rehearsal_failure;
            gate.how = "fix the revision or the data";
        }
        if (!gate.open) {
            result.failed_gates.push_back(std::move(gate));
        }
    }
    return result;
}

}  // namespace tapline::change
