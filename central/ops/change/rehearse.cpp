#include "central/ops/change/rehearse.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/offline/replay.hpp"
#include "central/ops/backup/sums.hpp"
#include "central/ops/change/impact/unplanned_drops.hpp"
#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/monitoring/faults.hpp"
#include "central/ops/change/restore_proof.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/external_write_tracker.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/schema_recorder.hpp"
#include "central/schema/preflight/live_data.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/settling_heads.hpp"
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
    return level::has(session, level::Feature::stored_rules)
               ? std::string(session.run(all_sql)[0].text(0))
               : std::string();
}

/// Throws where no rules fit the tables, or their role lacks a right.
void must_settle(const pg::ConnectOptions& connect) {
    pg::Session session(connect);
    if (level::has(session, level::Feature::settling)) {
        bar::forget_rules();
        static_cast<void>(bar::choose_rules(session));
    }
}

/// The copy's fleet is as old as the backup, so its contracts don't wait for it. The gate `fleet`
/// checks the live one.
revision::RunReport upgrade_copy(const RehearsedCopy& copy) {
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
    return runner.upgrade(copy.plan.target);
}

/// The run also reads checksums while a step holds its locks, and that counts against the limit.
revision::RunReport measure_upgrade(RehearsedCopy copy, catalog::SchemaRecorder& recorder) {
    copy.run.after_step = [&](const revision::AppliedHeads& heads) { recorder.record(heads); };
    if (copy.plan.lock_limit_ms == 0) {
        return upgrade_copy(copy);
    }
    pg::Session catalog(copy.run.connect);
    ExternalWriteTracker tracker(copy.plan.writes, read_columns(catalog), {});
    copy.run.inside = [&tracker](pg::Session& session, const std::string& step, bool done) {
        tracker.inside(session, step, done);
    };
    return upgrade_copy(copy);
}

/// Down to where the change begins and up again: what a downgrade loses is seen in the rows.
/// -> why not; empty: it is proven
std::string verify_downgrade(const RehearsedCopy& copy, const Before& before) {
    std::string why;
    try {
        revision::RunOptions down = copy.run;
        down.discard_rows |= traits_of(copy.plan).downgrade_discards_rows;
        downgrade_to(copy.plan, copy.plan.begins_at, down);
        const auto lost = backup::differences(
            before.rows, kind_of(copy.plan).rehearsal_sums(copy.run.connect), true
        );
        if (!lost.empty()) {
            why = "the rows differ after the downgrade: " + lost.front();
        } else if (settling_rules(copy.run.connect) != before.rules) {
            why = "the downgrade doesn't restore the previous settling rules";
        }
        must_settle(copy.run.connect);
        upgrade_copy(copy);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        why = strip_error_detail(error.what());
    }
    return why;
}

/// A change of the bar's own may leave our schema below those that this program settles into.
bool settles_here(pg::Session& session) {
    using revision::LineageName;
    const revision::LineageSet ours = revision::load_lineages({std::nullopt, LineageName::tapline});
    return revision::suffices_for_settling(
        revision::Ledger(session).heads(LineageName::tapline), ours.front().lineage.real_heads()
    );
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
    const revision::RunReport report = measure_upgrade(copy, recorder);
    refuse_new_faults(copy.run.connect, faults);
    refuse_unplanned_drops(copy.run.connect, objects, copy.plan, copy.set);
    for (const auto& step : report.steps) {
        result.steps.push_back({step.id, step.duration.count()});
    }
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
    result.downgrade_failure = brings_tapline(copy.plan) ? "the change installs tapline itself"
                                                         : verify_downgrade(copy, before);
    result.downgrade_proven = result.downgrade_failure.empty();
    // Last, because it leaves pours.
    result.replayed = replay(copy.run.connect);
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
