#include "central/ops/change/rehearse.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/analyze.hpp"
#include "central/ingest/offline/replay.hpp"
#include "central/ops/backup/sums.hpp"
#include "central/ops/backup/trial_server.hpp"
#include "central/ops/change/impact/unplanned_drops.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/monitoring/faults.hpp"
#include "central/ops/change/restore_proof.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/external_write_tracker.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/schema_recorder.hpp"
#include "central/schema/preflight/live_data.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

struct Before {
    backup::TableSums rows;
    std::string rules;
};

/// Those that revisions have brought.
std::string settling_rules(const pg::ConnectOptions& connect) {
    constexpr std::string_view all_sql =
        "SELECT string_agg(name || ':' || body, ';' ORDER BY name) FROM tapline.settling_rules";
    pg::Session session(connect);
    return level::has(session, level::Feature::stored_rules) ? session.text(all_sql)
                                                             : std::string();
}

/// Whether this program would settle here. tapline's own schema may be absent or behind.
bool settles_here(pg::Session& session) {
    return level::has(session, level::Feature::settling) && !access::is_behind_head(session);
}

/// Throws where no rules fit the tables, or their role lacks a right.
void must_settle(const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    if (settles_here(session)) {
        bar::forget_rules();
        static_cast<void>(bar::choose_rules(session));
    }
}

/// The copy's fleet is as old as the backup, so its contracts don't wait for it. The gate `fleet`
/// checks the live one.
revision::RunReport upgrade_copy(const RehearsedCopy& copy, const std::string& target) {
    std::vector<compat::Contract> contracts;
    for (const revision::DatabaseLineage& part : copy.set) {
        for (const PlannedStep& step : copy.plan.steps) {
            const revision::Revision* file = part.lineage.find(step.id);
            const auto contract =
                file == nullptr ? std::nullopt : revision::contract_of(part.name, *file);
            if (contract) {
                contracts.push_back(*contract);
            }
        }
    }
    revision::Runner runner(copy.set, copy.run);
    compat::note_applied(runner.session(), contracts, revision::who());
    return runner.upgrade(target);
}

bool is_irreversible(const RehearsedCopy& copy, const PlannedStep& step) {
    return std::ranges::any_of(copy.set, [&step](const revision::DatabaseLineage& part) {
        const revision::Revision* file = part.lineage.find(step.id);
        return file != nullptr && file->irreversible;
    });
}

/// Reverts the step that has just run, and applies it again.
bool brings_rows_back(
    RehearsedCopy copy, const std::string& step, const backup::TableSums& before
) {
    copy.run.discard_rows = true;
    try {
        revision::Runner(copy.set, copy.run).revert({step});
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return false;
    }
    const backup::TableSums after = kind_of(copy.plan).rehearsal_sums(copy.run.connect);
    upgrade_copy(copy, step);
    return backup::differences(before, after, true).empty();
}

/// The run also reads checksums while a step holds its locks, and that counts against the limit.
void measure_upgrade(
    const RehearsedCopy& copy, catalog::SchemaRecorder& recorder, Rehearsal& result
) {
    RehearsedCopy measured = copy;
    measured.run.after_step = [&](const revision::AppliedHeads& heads) { recorder.record(heads); };
    const auto upgrade_to = [&](const std::string& target) {
        for (const auto& step : upgrade_copy(measured, target).steps) {
            result.steps.push_back({step.id, step.duration.count()});
        }
    };
    if (copy.plan.lock_limit_ms == 0) {
        return upgrade_to(copy.plan.target);
    }
    pg::Session catalog(copy.run.connect);
    ExternalWriteTracker tracker(copy.plan.writes, read_columns(catalog), {});
    measured.run.inside = [&tracker](pg::Session& session, const std::string& step, bool done) {
        tracker.inside(session, step, done);
    };
    // The whole change then has no downgrade that could show a rewrite to be harmless.
    if (std::ranges::any_of(copy.plan.steps, [&](const auto& step) {
            return is_irreversible(copy, step);
        })) {
        for (const PlannedStep& step : copy.plan.steps) {
            const bool is_tried =
                is_under_lock_limit(copy.plan, step.id) && !is_irreversible(copy, step);
            const auto before = is_tried ? kind_of(copy.plan).rehearsal_sums(copy.run.connect)
                                         : backup::TableSums();
            upgrade_to(step.id);
            if (is_tried && brings_rows_back(copy, step.id, before)) {
                result.proven_steps.insert(step.id);
            }
        }
    }
    upgrade_to(copy.plan.target);
}

/// The tables whose rows aren't what they were.
std::vector<std::string> changed_tables(const backup::TableSums& before, backup::TableSums after) {
    std::vector<std::string> tables;
    for (const auto& [name, sum] : before) {
        const auto now = after.extract(name);
        if (now.empty() || now.mapped().rows != sum.rows || now.mapped().hash != sum.hash) {
            tables.push_back(name);
        }
    }
    for (const auto& [name, sum] : after) {
        tables.push_back(name);
    }
    return tables;
}

/// An empty downgrade would keep the changed rows, and the next deployment would change them again.
bool has_unwritten_downgrade(const RehearsedCopy& copy) {
    return std::ranges::any_of(copy.plan.steps, [&copy](const PlannedStep& step) {
        const revision::Revision* file = copy.set.front().lineage.find(step.id);
        return file != nullptr && !file->upgrade.statements.empty() &&
               file->downgrade.statements.empty();
    });
}

/// Undoes the change as `change undo` would, compares schema and rows, and applies it again.
/// Returns false if an error has ended that midway.
bool verify_downgrade(const RehearsedCopy& copy, const Before& before, Rehearsal& result) {
    std::string& why = result.downgrade_failure;
    try {
        revision::RunOptions down = copy.run;
        // Nobody else writes to the copy, so only the change itself has filled its new tables.
        down.discard_rows = true;
        revision::Runner(copy.set, down).revert(planned_ids(copy.plan));
        std::vector<std::string> leftovers;
        for (const catalog::Finding& finding :
             drift_of(copy.set, copy.plan, copy.maker, *copy.context.work.catalogs)) {
            if (finding.change == catalog::Change::added || is_added_enum_value(finding)) {
                leftovers.push_back(finding.object);
            } else if (why.empty()) {
                why = "the schema differs after the downgrade: " + drift_lines({finding}).front();
            }
        }
        if (why.empty() && settling_rules(copy.run.connect) != before.rules) {
            why = "the downgrade doesn't restore the previous settling rules";
        }
        const bool restores_schema = why.empty();
        const backup::TableSums rows = kind_of(copy.plan).rehearsal_sums(copy.run.connect);
        if (const auto lost = backup::differences(before.rows, rows, true); !lost.empty()) {
            why = "the rows differ after the downgrade: " + lost.front();
        }
        must_settle(copy.run.connect);
        upgrade_copy(copy, copy.plan.target);
        if (restores_schema) {
            result.leftovers = std::move(leftovers);
        }
        if (restores_schema && copy.plan.conversion.empty() && !has_unwritten_downgrade(copy)) {
            result.downgrade_loses = changed_tables(before.rows, rows);
        }
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        why = strip_error_detail(error.what());
        return false;
    }
    return true;
}

std::vector<ReplayedPours> replay(const pg::ConnectOptions& connect) {
    std::vector<ReplayedPours> list;
    pg::Session session(connect);
    if (!settles_here(session)) {
        return list;
    }
    // The rules of the downgraded copy are still cached, and only DDL would replace them.
    bar::forget_rules();
    for (const offline::Replayed& each : offline::replay_samples(session)) {
        list.push_back(
            {each.revision,
             each.rows,
             each.settled,
             each.quarantined,
             each.refused,
             each.is_broken()}
        );
    }
    return list;
}

/// A failed test of the downgrade may have left the copy at an earlier revision, where pours prove
/// nothing. If the copy can't be upgraded again, a new one takes its place.
std::vector<ReplayedPours> replay_after_failed_downgrade(RehearsedCopy copy) {
    std::optional<backup::TrialCopy> fresh;
    try {
        upgrade_copy(copy, copy.plan.target);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable || error.code() == "stopped") {
            throw;
        }
        const ChangeContext& context = copy.context;
        fresh.emplace(backup::restore_for_trial(
            backup::Store(context.backups),
            copy.restored.manifest,
            context.work,
            context.choose_trial_place(),
            context.restore_jobs
        ));
        copy.run.connect = backup::as_at_home(context.work.connect, *fresh);
        write_stamp(copy.plan, copy.set, copy.run);
        upgrade_copy(copy, copy.plan.target);
    }
    return replay(copy.run.connect);
}

}  // namespace

Rehearsal rehearse(const RehearsedCopy& copy) {
    Rehearsal result;
    write_stamp(copy.plan, copy.set, copy.run);
    const Before before{
        kind_of(copy.plan).rehearsal_sums(copy.run.connect), settling_rules(copy.run.connect)};
    const std::string objects = list_droppable(copy.run.connect);
    catalog::Cache& catalogs = *copy.context.work.catalogs;
    catalog::SchemaRecorder recorder(
        copy.set,
        check_options(copy.plan, copy.maker, catalogs),
        preflight::heads_after(
            copy.plan.begins_at, steps_to_target(copy.plan, copy.set, copy.plan.begins_at)
        )
    );
    // Our own revisions are known to restore.
    const bool has_users_steps =
        std::ranges::count(copy.plan.steps, std::string("app"), &PlannedStep::lineage) > 0;
    const catalog::Catalog schema =
        has_users_steps ? catalog::read_cached_catalog(copy.maker, &catalogs) : catalog::Catalog();
    // A step could rename an object with a hand edit, and so make that edit expected.
    auto drift = has_users_steps && !copy.plan.begins_at.front().empty()
                     ? drift_of(copy.set, copy.plan, copy.maker, catalogs)
                     : std::vector<catalog::Finding>();
    const std::vector<Fault> faults = read_faults(copy.run.connect);
    measure_upgrade(copy, recorder, result);
    refuse_new_faults(copy.run.connect, faults);
    refuse_unplanned_drops(copy.run.connect, objects, copy.plan, copy.set);
    must_settle(copy.run.connect);
    result.schemas = recorder.schemas();
    if (drift.empty()) {
        drift = drift_of(copy.set, copy.plan, copy.maker, catalogs);
    }
    result.drift = drift_lines(drift);
    if (const std::string advice = catalog::rule_advice(drift); !advice.empty()) {
        report_lines(fmt::format("{}\n", trimmed(advice)));
    }
    if (has_users_steps) {
        prove_restorable(copy, schema);
    }
    result.smoke = smoke_failures(copy.plan.settings.smoke, copy.run.connect);
    bool is_upgraded = true;
    if (brings_tapline(copy.plan)) {
        result.downgrade_failure = "the change installs tapline itself";
    } else {
        is_upgraded = verify_downgrade(copy, before, result);
    }
    result.downgrade_proven = result.downgrade_failure.empty();
    // Last, because it leaves pours.
    result.replayed = is_upgraded ? replay(copy.run.connect) : replay_after_failed_downgrade(copy);
    const bool served = std::ranges::none_of(result.replayed, &ReplayedPours::broken);
    result.passed = served && result.drift.empty() && result.smoke.empty();
    return result;
}

bool lacks_backup(const std::filesystem::path& backups, const Plan& plan) {
    try {
        // A Store would create the directory.
        return !std::filesystem::exists(backups) || !backup::Store(backups).newest_verified(
                                                        plan.cluster, plan.database, plan.heads_text
                                                    );
    } catch (const std::filesystem::filesystem_error&) {
        return false;
    } catch (const Error&) {
        return false;
    }
}

backup::Manifest backup_to_rehearse(const backup::Store& store, const Plan& plan) {
    const auto found = store.newest_verified(plan.cluster, plan.database, plan.heads_text);
    if (!found) {
        throw Error(
            ErrorKind::refused,
            "no_backup",
            fmt::format(
                "{} has no verified backup of {} at the revision where this change starts",
                store.directory().string(),
                plan.database
            ),
            "run `tapline-central backup take`, then rehearse again"
        );
    }
    return *found;
}

}  // namespace tapline::change
