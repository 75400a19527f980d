#include "central/ops/change/stages.hpp"

#include <algorithm>

#include "central/ops/backup/trial_server.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/notices/sql_notices.hpp"
#include "central/ops/change/rehearse.hpp"
#include "central/ops/plan/author.hpp"
#include "central/ops/plan/rehearsed_schemas.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"

namespace tapline::change {

namespace {

revision::LineageSet files_to_rehearse(const Change& change) {
    const Plan& plan = change.planned();
    revision::LineageSet set = files_to_run(plan);
    if (!steps_to_do(plan, set, plan.begins_at)) {
        refuse_other_plan(change);
    }
    return set;
}

}  // namespace

TextsByName plan_files(const Planned& planned) {
    return with_revisions(
        planned.plan,
        {{"plan.sql", planned.sql},
         {"statements.json", exact_json_text(Json(planned.statements), 1) + "\n"}}
    );
}

void record_rehearsal(Record& record, const Rehearsal& rehearsal) {
    record.add(
        EventKind::rehearsed,
        rehearsal,
        rehearsal.passed ? schema_files(rehearsal.schemas) : TextsByName()
    );
}

Record record_plan(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const std::string& directory,
    const Planned& planned
) {
    Record record = Record::begin(directory, change_author(settings));
    record.add(EventKind::planned, planned.plan, plan_files(planned));
    announce(connect, record);
    const std::string& opens = planned.plan.window.from;
    notify(
        settings,
        record,
        "planned",
        opens.empty() ? "No window is set." : "Its window opens at " + opens + "."
    );
    return record;
}

Rehearsal rehearse_on_backup(const ChangeContext& context, Record& record) {
    const Change change = fold(record);
    static_cast<void>(files_to_rehearse(change));
    const backup::Store store(context.backups);
    const backup::Manifest manifest = backup_to_rehearse(store, change.planned());
    context.work.reporter.say("restoring " + manifest.id);
    const backup::TrialCopy copy = backup::restore_for_trial(
        store, manifest, context.work, context.choose_trial_place(), context.restore_jobs
    );
    return rehearse_on_copy(context, record, copy);
}

Rehearsal rehearse_on_copy(
    const ChangeContext& context, Record& record, const backup::TrialCopy& restored
) {
    const Change change = fold(record);
    Rehearsal result =
        rehearse_plan(context, record, change.planned(), files_to_rehearse(change), restored);
    record_rehearsal(record, result);
    return result;
}

Rehearsal rehearse_plan(
    const ChangeContext& context,
    Record& record,
    const Plan& plan,
    const revision::LineageSet& set,
    const backup::TrialCopy& restored
) {
    const backup::Store store(context.backups);
    const backup::Manifest& manifest = restored.manifest;
    const pg::ConnectOptions maker = restored.database->connect();
    // The copy can't accept a difference that it doesn't have.
    Plan rehearsed = plan;
    for (const std::string& name : backup::omitted_extensions(store, manifest, maker)) {
        std::erase_if(rehearsed.accept, [prefix = "extension " + name + "="](const auto& entry) {
            return entry.starts_with(prefix);
        });
    }
    RehearsedCopy copy{rehearsed, set, context.run, maker, context, restored};
    copy.run.connect = backup::as_at_home(context.work.connect, restored);
    copy.maker.variables = copy.run.connect.variables;
    {
        pg::Session session(copy.maker);
        pg::Transaction transaction(session);
        // The live database doesn't have these differences.
        for (catalog::Finding& finding : backup::stepwise_differences(store, restored)) {
            revision::Ledger(session).bootstrap(set.front().name);
            catalog::write_accepted(
                session, {{std::move(finding), "of the copy"}}, revision::who()
            );
        }
        transaction.commit();
    }
    Rehearsal result;
    try {
        record_sql_notices(record, copy.run, [&] { result = rehearse(copy); });
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable || error.code() == "stopped") {
            throw;
        }
        // The record gets the first line only, because the others may quote rows.
        result.error = strip_error_detail(error.what());
        if (result.error != error.what()) {
            context.report_error(Error(error.kind(), error.code(), error.what(), ""));
        }
        if (error.code() == "digest_changed") {
            result.error += "; restore it, or accept it with --stamp and the current revision";
        }
    }
    for (const auto& [name, sum] : manifest.tables) {
        result.rows[name] = sum.rows;
    }
    result.backup = manifest.id;
    result.restore_ms = manifest.restore_ms;
    result.plan = plan.digest;
    return result;
}

RunResult run_confirmed(
    const ChangeContext& context,
    const MigrateOptions& options,
    Record& record,
    const revision::LineageSet& set,
    Lock& lock
) {
    const Change change = fold(record);
    auto gates = evaluate_gates(
        {context,
         change,
         set,
         std::chrono::minutes(options.hold.minutes),
         options.hold_all,
         options.host_snapshot}
    );
    if (!std::ranges::all_of(gates, &Gate::open)) {
        report_lines(gates_text(gates));
        throw Error(
            ErrorKind::refused,
            "gate_shut",
            "a gate failed while the command waited for confirmation",
            "nothing was changed; the output above shows how to pass the gate"
        );
    }
    withdraw_interrupted_restore(context.connect, record);
    lock.work_on(record.id());
    Json started{{"gates", gates_json(gates)}};
    if (!options.host_snapshot.empty()) {
        started["host_snapshot"] = options.host_snapshot;
    }
    record.add(EventKind::started, std::move(started));
    notify(context.settings, record, "started");
    return {migrate(context, options, record, set), std::move(gates)};
}

}  // namespace tapline::change
