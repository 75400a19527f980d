#include "central/schema/migration/migrate.hpp"

#include <algorithm>
#include <ostream>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/access/environment.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/live_data.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/ledger_files.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/script.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::migration {

namespace {

using revision::Direction;
using revision::LineageName;
using revision::LineageSet;

/// The bar's application may check the version at startup against files that lack the new id.
void warn_about_alembic(
    pg::Session& session,
    const LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    std::ostream& log
) {
    const auto first = std::ranges::find_if(steps, [&set](const revision::PartStep& step) {
        return set[step.part].name == LineageName::app;
    });
    if (first != steps.end() && level::has(session, level::Feature::revision_log) &&
        revision::is_migrated_by_alembic(session)) {
        log << fmt::format(
            "the bar's own Alembic migrated this database and may not know {}. If the application "
            "checks the version at startup, first export the ids to its Alembic project "
            "(`tapline-central export-alembic DIR`)\n",
            first->step.id
        );
    }
}

auto preflight_gate(
    const Scope& scope, const LineageSet& set, const Request& request, std::ostream& log
) {
    return
        [&](const revision::AppliedHeads& applied, const std::vector<revision::PartStep>& steps) {
            if (request.direction == Direction::upgrade) {
                refuse_unstamped(scope, set, applied);
                if (steps.empty()) {
                    return;
                }
                pg::Session session(scope.connect);
                if (!request.is_rehearsed) {
                    preflight::refuse_hazards(set, applied, steps, log, &session);
                }
                warn_about_alembic(session, set, steps, log);
            } else if (!request.discard_rows) {
                pg::Session session(scope.connect);
                preflight::refuse_row_losses(session, set, applied, steps);
            }
        };
}

/// Runs before the first step, because a database that a kill leaves half migrated is no longer
/// empty and would count as production.
void bootstrap_as_dev(pg::Session& session, const LineageSet& set) {
    pg::Transaction transaction(session);
    for (const revision::DatabaseLineage& lineage : set) {
        revision::Ledger(session).bootstrap(lineage.name);
    }
    transaction.commit();
    access::mark_as_dev(session);
}

/// Without --dir, every revision of the user would count as vanished.
std::optional<revision::AppliedFiles> find_stale_on_dev(
    pg::Session& session, const Scope& scope, const LineageSet& set
) {
    if (scope.directory.empty() ||
        access::environment_of(session).environment != access::Environment::dev) {
        return std::nullopt;
    }
    return revision::find_stale_revisions(session, set);
}

std::string describe_revert(const revision::AppliedFiles& applied, const revision::Plan& plan) {
    std::vector<std::string> ids;
    for (const revision::Step& step : plan.steps) {
        ids.push_back(step.id);
    }
    return fmt::format(
        "{}This reverts {}, and then applies the files.\n", applied.describe(), joined(ids)
    );
}

/// Installing only our lineage beside revisions that we have no files for leaves those to Alembic.
bool installs_beside_alembic(pg::Session& session, const Scope& scope) {
    return scope.only() == LineageName::tapline && !scope.root() &&
           revision::Ledger(session).heads(LineageName::tapline).empty() &&
           revision::is_at_foreign_revision(session) && revision::is_migrated_by_alembic(session);
}

}  // namespace

Migration::Migration(Scope scope, Request request, revision::RunOptions run, std::ostream& log)
    : scope_(std::move(scope)),
      request_(std::move(request)),
      log_(log),
      runner_(set_, with_gates(std::move(run))) {
    const access::FoundEnvironment found = access::environment_of(session());
    is_new_ = request_.direction == Direction::upgrade && found.source.empty() &&
              access::is_empty(session());
    if (!is_new_ && found.environment == access::Environment::production) {
        access::refuse_in_production(session(), to_string(request_.direction));
    }
    beside_alembic_ = installs_beside_alembic(session(), scope_);
}

revision::RunOptions Migration::with_gates(revision::RunOptions run) {
    run.discard_rows = request_.discard_rows;
    run.gate = [this](const revision::AppliedHeads& applied, const auto& steps) {
        preflight_gate(scope_, set_, request_, log_)(applied, steps);
        if (is_new_) {
            bootstrap_as_dev(session(), set_);
        } else if (request_.direction == Direction::upgrade && !steps.empty()) {
            try_recording([&] { begin_recording(applied, steps); });
        }
    };
    run.after_step = [this](const revision::AppliedHeads& heads) {
        if (recorder_) {
            try_recording([&] { recorder_->record(heads); });
        }
    };
    run.inside = [this](pg::Session& in_step, const std::string& /*step*/, bool done) {
        if (done && beside_alembic_) {
            revision::set_keeps_alembic(in_step, true);
        }
    };
    return run;
}

/// A replay costs `check` less than a record costs every upgrade, so it is preferred if it will do.
void Migration::begin_recording(
    const revision::AppliedHeads& applied, const std::vector<revision::PartStep>& steps
) {
    if (applied.front().empty()) {
        return;
    }
    if (catalog::find_recorded_schema(session(), set_, applied, 0) ||
        preflight::possible_live_data_use(set_, steps, catalog::read_accepted(session())) ==
            preflight::LiveDataUse::any) {
        recorder_.emplace(set_, scope_.check_options(), preflight::heads_after(applied, steps));
    }
}

/// The upgrade doesn't depend on the record.
void Migration::try_recording(const std::function<void()>& work) {
    try {
        work();
    } catch (const Error& error) {
        log_ << fmt::format(
            "note: the expected schema isn't recorded, so `check` will replay the revisions: {}\n",
            printable_message(error.what())
        );
    }
}

revision::RunReport Migration::run_to_target() {
    if (request_.direction == Direction::downgrade) {
        return runner_.downgrade(request_.target);
    }
    std::string waiting;
    const std::string target =
        revision::pass_waiting_contracts(session(), set_, request_.target, waiting);
    log_ << (waiting.empty() ? "" : waiting + "\n");
    return runner_.upgrade(target);
}

/// Returns nothing if the refusal of the files stands.
std::optional<revision::RunReport> Migration::run_from_stored_files() {
    std::optional<revision::AppliedFiles> applied = find_stale_on_dev(session(), scope_, set_);
    if (!applied) {
        return std::nullopt;
    }
    // The runner and its gates work on set_ and request_.
    if (request_.direction == Direction::downgrade) {
        log_ << applied->describe();
        std::swap(set_, applied->set);
        revision::RunReport report = run_to_target();
        std::swap(set_, applied->set);
        return report;
    }
    revision::IdSet stale;
    for (const revision::StaleRevision& revision : applied->stale) {
        stale.insert(revision.id);
    }
    const revision::Lineage& ran = applied->set.front().lineage;
    stale = ran.with_descendants({stale.begin(), stale.end()});
    const revision::Plan plan = revision::plan_revert(ran, runner_.applied().front(), stale);
    if (!request_.allows_revert || !request_.allows_revert(describe_revert(*applied, plan))) {
        return std::nullopt;
    }
    // A mistyped target must not cost the revisions.
    revision::AppliedHeads reverted = runner_.applied();
    reverted.front() = plan.heads_after;
    static_cast<void>(revision::plan_set(set_, reverted, Direction::upgrade, request_.target));
    std::swap(set_, applied->set);
    request_.direction = Direction::downgrade;
    const revision::RunReport down = runner_.revert(stale);
    request_.direction = Direction::upgrade;
    std::swap(set_, applied->set);
    revision::RunReport report = run_to_target();
    report.steps.insert(report.steps.begin(), down.steps.begin(), down.steps.end());
    return report;
}

revision::RunReport Migration::run(revision::LineageSet set) {
    set_ = std::move(set);
    revision::RunReport report = with_repair_hint(scope_, [this] {
        try {
            return run_to_target();
        } catch (const Error& error) {
            if (auto done = is_about_stale_files(error) ? run_from_stored_files() : std::nullopt) {
                return std::move(*done);
            }
            throw;
        }
    });
    if (is_new_) {
        access::mark_as_dev(session());
        log_ << "this database is new and counts as dev. Before it serves a bar, run: "
                "tapline-central environment production\n";
    }
    return report;
}

nlohmann::ordered_json dry_run(
    const Scope& scope,
    const revision::LineageSet& files,
    const Request& request,
    revision::RunOptions run,
    std::ostream& log
) {
    std::optional<revision::AppliedFiles> applied;
    if (request.direction == Direction::downgrade) {
        pg::Session session(scope.connect);
        applied = find_stale_on_dev(session, scope, files);
    }
    const LineageSet& set = applied ? applied->set : files;
    run.gate = preflight_gate(scope, set, request, log);
    revision::Runner runner(set, std::move(run));
    std::string waiting;
    const std::string target =
        request.direction == Direction::upgrade
            ? revision::pass_waiting_contracts(runner.session(), set, request.target, waiting)
            : request.target;
    log << (waiting.empty() ? "" : waiting + "\n");
    return with_repair_hint(scope, [&] {
        return preflight::dry_run_json(
            runner.session(), set, runner.preview(request.direction, target)
        );
    });
}

std::string generate_script(const LineageSet& set, const Request& request, std::ostream& log) {
    const auto offline = revision::plan_set_offline(set, request.direction, request.target);
    std::vector<std::vector<std::string>> must_be_empty;
    if (request.direction == Direction::upgrade) {
        preflight::refuse_hazards(set, offline.from, offline.steps, log);
    } else if (!request.discard_rows) {
        lint::Catalog catalog = preflight::catalog_at(set, offline.from);
        for (const revision::PartStep& step : offline.steps) {
            must_be_empty.push_back(preflight::dropped_tables(catalog, set[step.part], step.step));
        }
    }
    return revision::offline_script(set, offline, must_be_empty);
}

}  // namespace tapline::migration
