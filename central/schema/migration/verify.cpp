#include "central/schema/migration/verify.hpp"

#include <algorithm>

#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/revision/plan_set.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "central/schema/revision/step.hpp"

namespace tapline::migration {

namespace {

/// Runs single steps in a scratch database, without the checks of revision::Runner.
class RoundTripRunner {
  public:
    RoundTripRunner(const revision::LineageSet& set, const pg::ConnectOptions& server)
        : set_(set),
          scratch_(server),
          session_(scratch_.connect()),
          heads_(set.size()),
          state_(scratch_.connect(), session_) {
        options_.connect = scratch_.connect();
        options_.discard_rows = true;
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
        return result;
    }

    [[nodiscard]] pg::ConnectOptions connect() const { return scratch_.connect(); }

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
};

}  // namespace

Verification verify(
    const Scope& scope,
    const revision::LineageSet& set,
    const std::function<void(const RoundTrip&)>& on_revision
) {
    const auto steps = revision::plan_set(
        set, revision::AppliedHeads(set.size()), revision::Direction::upgrade, "heads"
    );
    RoundTripRunner runner(set, scope.connect);
    Verification result;
    for (const revision::PartStep& step : steps) {
        const RoundTrip trip = runner.verify(step);
        on_revision(trip);
        result.passed = result.passed && trip.after_down.empty() && trip.after_again.empty();
        if (!trip.after_down.empty()) {
            result.complete = &step == &steps.back();
            break;
        }
    }
    if (result.passed) {
        catalog::CheckOptions check = scope.check_options();
        check.connect = runner.connect();
        result.drift = catalog::check_database(set, check);
        result.has_snapshots = std::ranges::all_of(set, [&](const revision::DatabaseLineage& part) {
            return catalog::find_snapshot(scope.root(), part.name, part.lineage.heads())
                .has_value();
        });
    }
    return result;
}

}  // namespace tapline::migration
