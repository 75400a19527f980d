#include "central/schema/migration/verify.hpp"

#include <algorithm>

#include "central/schema/catalog/maintenance.hpp"
#include "central/schema/catalog/portability.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/recognise.hpp"
#include "central/schema/catalog/replay.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "central/schema/revision/notices.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "central/schema/revision/step.hpp"

namespace tapline::migration {

namespace {

/// Runs single steps in a scratch database, without the checks of revision::Runner.
class RoundTripRunner {
  public:
    RoundTripRunner(
        const revision::LineageSet& set,
        const pg::ConnectOptions& server,
        catalog::Placement placement
    )
        : set_(set),
          scratch_(server, placement),
          session_(scratch_.connect()),
          heads_(set.size()),
          state_(scratch_.connect(), session_) {
        options_.connect = scratch_.connect();
        options_.discard_rows = true;
        options_.on_notice = [this](const revision::Notice& notice) {
            const bool is_undone = notice.severity == revision::undone_severity;
            undone_ = undone_ || is_undone;
            if ((is_undone || notice.severity == "SKIPPED" ||
                 notice.severity == revision::failed_write_severity) &&
                !std::ranges::contains(skipped_, to_string(notice))) {
                skipped_.push_back(to_string(notice));
            }
        };
        revision::Ledger ledger(session_);
        revision::HalfDoneLedger half_done(session_);
        pg::Transaction transaction(session_);
        for (const revision::DatabaseLineage& lineage : set_) {
            ledger.bootstrap(lineage.name);
        }
        half_done.bootstrap();
        transaction.commit();
    }

    [[nodiscard]] RoundTrip verify(const revision::PartStep& step) {
        const revision::DatabaseLineage& lineage = set_[step.part];
        RoundTrip result{
            step.step.id, std::string(revision::to_string(lineage.name)), true, {}, {}};
        result.reversible = !lineage.lineage.at(step.step.id).irreversible;
        const std::vector<std::string> heads_before = heads_[step.part];
        const revision::Step down{step.step.id, revision::Direction::downgrade, heads_before};
        prepare_early_tables(step);
        const catalog::Catalog before = catalog::read_catalog(session_);
        run(step.part, step.step);
        try {
            if (result.reversible) {
                const catalog::Catalog up = catalog::read_catalog(session_);
                run(step.part, down);
                result.after_down = catalog::compare(before, catalog::read_catalog(session_));
                if (!result.after_down.empty()) {
                    return result;  // The second upgrade would only fail on the leftovers.
                }
                run(step.part, step.step);
                result.after_again = catalog::compare(up, catalog::read_catalog(session_));
            }
        } catch (const revision::StatementError& error) {
            // The upgrade has run here, so the empty database isn't the cause.
            throw revision::with_hint(error, error.hint());
        }
        return result;
    }

    void apply(const revision::PartStep& step) {
        prepare_early_tables(step);
        options_.skips_failing_writes = true;
        run(step.part, step.step);
        options_.skips_failing_writes = false;
    }

    [[nodiscard]] catalog::Catalog schema() { return catalog::read_catalog(session_); }

    [[nodiscard]] const std::vector<std::string>& skipped() const noexcept { return skipped_; }

    [[nodiscard]] bool undone() const noexcept { return undone_; }

  private:
    /// A table that the runner makes ahead of its revision is no leftover of either lineage.
    void prepare_early_tables(const revision::PartStep& step) {
        const revision::DatabaseLineage& part = set_[step.part];
        if (part.name == revision::LineageName::app) {
            const auto tables = revision::early_tables_sql(part.lineage.at(step.step.id).upgrade);
            if (!tables.empty()) {
                session_.run(tables);
            }
        } else if (heads_[step.part].empty()) {
            session_.run("DROP TABLE IF EXISTS tapline.settling_rules, tapline.pour_value");
        }
    }

    void run(std::size_t part, const revision::Step& step) {
        revision::StepRunner(session_, options_, set_[part], step, heads_[part], state_).run();
        heads_[part] = step.heads_after;
    }

    const revision::LineageSet& set_;
    catalog::ScratchDatabase scratch_;
    pg::Session session_;
    revision::RunOptions options_;
    revision::AppliedHeads heads_;
    revision::RunState state_;
    std::vector<std::string> skipped_;
    bool undone_ = false;
};

std::vector<revision::PartStep> steps_from_base(
    const revision::LineageSet& set, const std::string& target
) {
    return revision::plan_set(
        set, revision::AppliedHeads(set.size()), revision::Direction::upgrade, target
    );
}

revision::IdSet revisions_before(const revision::LineageSet& set, const std::string& from) {
    revision::IdSet ids;
    if (from.empty()) {
        return ids;
    }
    revision::AppliedHeads reached(set.size());
    for (const revision::PartStep& step : steps_from_base(set, from)) {
        ids.insert(step.step.id);
        reached[step.part] = step.step.heads_after;
    }
    for (const std::size_t part : revision::owners_of(set, from)) {
        for (const std::string& id : reached[part]) {
            ids.erase(id);
        }
    }
    return ids;
}

/// Appends the certain differences to `drift`. catalog::check_database won't do here, because it
/// replaces a doubtful snapshot with the result of the very revisions that are being tested.
SnapshotComparison compare_with_snapshot(
    const Scope& scope,
    const revision::DatabaseLineage& part,
    catalog::Catalog schema,
    std::vector<catalog::Finding>& drift
) {
    SnapshotComparison result{std::string(revision::to_string(part.name))};
    auto snapshot = catalog::find_snapshot(scope.root(), part.name, part.lineage.heads());
    if (!snapshot) {
        return result;
    }
    result.server_major = snapshot->catalog.server_major;
    const auto differences = [&] {
        auto findings = catalog::compare(snapshot->catalog, schema);
        std::erase_if(findings, catalog::is_version_table);
        return findings;
    };
    for (const catalog::Finding& finding : differences()) {
        result.not_compared.push_back(finding.object);
    }
    catalog::ignore_maintenance(snapshot->catalog, schema);
    for (catalog::Finding& finding : differences()) {
        if (snapshot->is_for(schema.server_major) || !catalog::may_depend_on_version(finding)) {
            std::erase(result.not_compared, finding.object);
            drift.push_back(std::move(finding));
        }
    }
    return result;
}

Verification verify_in(
    const Scope& scope,
    const revision::LineageSet& set,
    const std::string& from,
    const std::function<void(const RoundTrip&)>& on_revision,
    catalog::Placement placement
) {
    const auto steps = steps_from_base(set, "heads");
    const revision::IdSet earlier = revisions_before(set, from);
    RoundTripRunner runner(set, scope.connect, placement);
    Verification result;
    bool stopped = false;
    for (const revision::PartStep& step : steps) {
        if (stopped) {
            result.not_run.push_back(step.step.id);
        } else if (earlier.contains(step.step.id)) {
            runner.apply(step);
            result.only_applied.push_back(step.step.id);
        } else {
            const RoundTrip trip = runner.verify(step);
            on_revision(trip);
            stopped = !trip.after_down.empty();
            result.passed = result.passed && !stopped && trip.after_again.empty();
        }
    }
    result.skipped = runner.skipped();
    result.undone = runner.undone();
    if (!result.passed || result.undone) {
        return result;
    }
    catalog::Parts schema = catalog::split(runner.schema());
    result.server_major = schema.app.server_major;
    for (const revision::DatabaseLineage& part : set) {
        if (!part.lineage.empty()) {
            result.snapshots.push_back(
                compare_with_snapshot(scope, part, std::move(schema.of(part.name)), result.drift)
            );
        }
    }
    std::ranges::sort(result.drift, {}, &catalog::Finding::object);
    return result;
}

}  // namespace

Verification verify(
    const Scope& scope,
    const revision::LineageSet& set,
    const std::string& from,
    const std::function<void(const RoundTrip&)>& on_revision
) {
    revision::IdSet reported;
    const auto report_once = [&](const RoundTrip& trip) {
        if (reported.insert(trip.lineage + " " + trip.id).second) {
            on_revision(trip);
        }
    };
    Verification result;
    try {
        catalog::run_replay(scope.connect, [&](catalog::Placement placement) {
            result = verify_in(scope, set, from, report_once, placement);
        });
    } catch (const catalog::ReplayError& error) {
        throw revision::with_hint(
            error,
            error.hint() + ". --first with a later revision passes over a failing INSERT or UPDATE"
        );
    }
    return result;
}

}  // namespace tapline::migration
