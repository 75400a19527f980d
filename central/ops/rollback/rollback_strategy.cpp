#include "central/ops/rollback/rollback_strategy.hpp"

#include <set>
#include <sstream>

#include <fmt/format.h>

#include "central/ops/backup/take.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/legacy_record.hpp"
#include "central/ops/plan/steps.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

/// A recovery that was killed after its swap, and nothing has run since.
bool is_swapped(pg::Session& session, const Record& record) {
    std::int64_t restored = 0;
    for (const Event& event : record.events()) {
        if (event.kind() == EventKind::swapping) {
            restored = event.data.at("restored_oid").get<std::int64_t>();
        } else if (event.kind() == EventKind::started || event.kind() == EventKind::transferred) {
            restored = 0;
        }
    }
    // A renamed database stays the one that it is.
    return session.run("SELECT oid::bigint FROM pg_database WHERE datname = current_database()")[0]
               .integer(0) == restored;
}

void require_files(const Change& change) {
    std::string why = "they differ from the planned files";
    try {
        if (has_planned_steps(change.planned(), planned_files(change.planned()))) {
            return;
        }
    } catch (const Error& error) {
        why = error.what();
    }
    throw Error(
        ErrorKind::refused,
        "other_files",
        fmt::format("the rollback needs a downgrade, but its files can't be used: {}", why),
        fmt::format(
            "nothing was changed; name the planned files with --revisions DIR, or run "
            "`tapline-central change "
            "recover {} --restore`",
            change.id
        )
    );
}

std::vector<std::string> tapline_heads(pg::Session& session) {
    return revision::Ledger(session).heads(revision::LineageName::tapline);
}

/// Asks the files only where a downgrade may be the way: they may be gone.
RollbackStrategy choose(pg::Session& session, const Change& change) {
    const std::string half = half_done_step(session);
    const Plan& plan = change.planned();
    const bool at_start = plan.keeps_alembic ? tapline_heads(session) == plan.rows_before.at(0)
                                             : backup::heads_of(session) == plan.heads_text;
    if (half.empty() && at_start) {
        return {RollbackMethod::nothing, "no step is done: the schema is as it was"};
    }
    if (!half.empty() && !traits_of(plan).can_downgrade_half_done_step) {
        return {RollbackMethod::restore, half + " is half done; `change run` could finish it"};
    }
    if (brings_tapline(change.planned())) {
        return {
            RollbackMethod::restore,
            "the change installed tapline itself; `tapline-central uninstall` removes it without "
            "losing any of the bar's rows"};
    }
    if (!change.rehearsal) {
        return {RollbackMethod::restore, "the last rehearsal failed, so no downgrade is proven"};
    }
    if (!change.rehearsal->downgrade_proven) {
        return {RollbackMethod::restore, "no downgrade: " + change.rehearsal->downgrade_failure};
    }
    require_files(change);
    return {RollbackMethod::downgrade, "proven by the rehearsal on restored rows"};
}

/// The downgrades of tapline's revisions raise object_in_use rather than drop people's decisions.
void explain_refused_downgrade(const Error& error, const std::string& change_id) {
    if (error.sqlstate() == "55006") {
        throw Error(
            error.kind(),
            error.code(),
            error.what(),
            fmt::format(
                "nothing was rolled back; `tapline-central change recover {} --restore` lists what "
                "would be lost, and lets you accept it",
                change_id
            ),
            error.sqlstate()
        );
    }
}

}  // namespace

std::string newest_begun(const std::string& directory, const Plan& plan) {
    std::string newest;
    for (const Change& one : changes_of_database(directory, plan)) {
        if (one.state >= State::running && one.state < State::recovered) {
            newest = one.id;
        }
    }
    return newest;
}

RollbackStrategy choose_rollback_strategy(
    pg::Session& session, const Record& record, bool by_restore
) {
    if (is_swapped(session, record)) {
        return {RollbackMethod::nothing, "the restored database is in its place already", true};
    }
    const Change change = fold(record);
    RollbackStrategy choice =
        by_restore
            ? RollbackStrategy{RollbackMethod::restore, legacy::reason_for(RollbackOption::restore)}
            : choose(session, change);
    if (choice.way == RollbackMethod::restore && has_alembic_moved(session, change.planned())) {
        throw Error(
            ErrorKind::refused,
            "not_the_newest",
            fmt::format(
                "the bar's Alembic has migrated the database since {}, and a restore would undo "
                "that",
                change.id
            ),
            "nothing was changed; return to the earlier revision with the bar's Alembic first, or "
            "fix forward: docs/guides/change-schema.md"
        );
    }
    return choice;
}

void require_recoverable(
    const std::string& directory, const Change& change, const std::string& phases
) {
    const std::string newest = newest_begun(directory, change.planned());
    // Without the option, the advice would roll back much more than was asked for.
    const std::string instead = phases.empty() ? newest : newest + " --phases " + phases;
    const bool begun = change.state >= State::running && change.state <= State::failed;
    if (begun && newest != change.id) {
        throw Error(
            ErrorKind::refused,
            "not_the_newest",
            fmt::format(
                "change {1} can't be rolled back, because the later change {0} has been run",
                newest,
                change.id
            ),
            fmt::format(
                "changes are rolled back newest first: begin with `change recover {}`. To keep "
                "that change, fix forward instead: docs/guides/change-schema.md",
                instead
            )
        );
    }
    if (!begun) {
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so there is nothing to roll back", change.id, to_string(change.state)
            ),
            newest.empty()
                ? "`tapline-central change list` shows all changes"
                : fmt::format(
                      "`change recover {}` rolls back the last change that is still applied",
                      instead
                  )
        );
    }
}

void require_own_heads(pg::Session& session, const Change& change) {
    std::set<std::string> own;
    for (const auto& heads : change.planned().begins_at) {
        own.insert(heads.begin(), heads.end());
    }
    // Also of a lineage whose files the plan didn't have.
    std::istringstream before(change.planned().heads_text);
    for (std::string head; before >> head;) {
        own.insert(head);
    }
    for (const PlannedStep& step : change.planned().steps) {
        own.insert(step.id);
    }
    std::istringstream heads(
        change.planned().keeps_alembic ? joined(tapline_heads(session), " ")
                                       : backup::heads_of(session)
    );
    for (std::string head; heads >> head;) {
        if (!own.contains(head)) {
            throw Error(
                ErrorKind::refused,
                "not_the_newest",
                fmt::format("the database is at {}, which came after {}", head, change.id),
                "a rollback would also revert that revision; fix forward instead: "
                "docs/guides/change-schema.md"
            );
        }
    }
}

bool is_untouched(
    const pg::ConnectOptions& connect, const std::string& heads, const std::string& half_done
) {
    try {
        pg::Session session(connect);
        return backup::heads_of(session) == heads && half_done_step(session) == half_done;
    } catch (const Error&) {
        return false;
    }
}

void withdraw_interrupted_restore(const pg::ConnectOptions& connect, Record& record) {
    const Change change = fold(record);
    if (!change.is_rolling_back() || change.rollback->way != RollbackMethod::restore) {
        return;
    }
    if (pg::Session session(connect); is_swapped(session, record)) {
        return;
    }
    if (change.before_recovering.first == State::closed) {
        // Nobody looks for the hold of a closed change.
        end_hold(connect, change.id);
    }
    record.add(
        EventKind::stays,
        {{"why", "the restore was interrupted before it replaced the database"},
         {"interrupted", true}}
    );
}

void roll_back_by_downgrade(
    const ChangeContext& context,
    const HoldTimes& times,
    Record& record,
    const Change& change,
    Losses& losses
) {
    const Plan& plan = change.planned();
    const bool was_held = has_hold_of_killed_run(context.connect, change);
    ChangeHold hold(context.connect, record, plan.settings.freeze_role, times);
    if (was_held) {
        hold.stay_on_failure();
    }
    const revision::LineageSet set = planned_files(plan);
    revision::RunOptions run = context.run;
    // What is dropped is compared, and signed off where it isn't what the change itself left.
    run.discard_rows = true;
    std::size_t steps = 0;
    try {
        pg::Session session(context.connect);
        const pg::Transaction writers_wait(session);
        losses.check_before_step(session);
        // A single step needs no trial, because it is checked before it commits.
        const DowngradeTrialResult tried =
            try_downgrade(session, plan, 2, run, [&](const std::string& step) {
                losses.note_trial(session, step);
            });
        losses.evaluate_trial(session, tried.whole);
        steps = tried.steps;
    } catch (const Error& error) {
        explain_refused_downgrade(error, change.id);
        throw;
    }
    run.inside = [&losses, &steps](pg::Session& session, const std::string& step, bool done) {
        if (done) {
            losses.check_after_step(session, step);
            if (--steps > 0) {
                losses.note_step(session, step);
            }
        } else {
            losses.check_before_step(session);
        }
    };
    hold.pause_during([&] { downgrade_to(plan, plan.begins_at, run); });
    const auto drift = drift_lines(drift_of(set, plan, context.connect, *context.work.catalogs));
    if (!drift.empty()) {
        throw Error(
            ErrorKind::data,
            "drift",
            "the rollback didn't restore the previous schema: " + drift.front(),
            fmt::format(
                "restore the backup instead: `tapline-central change recover {} --restore`",
                change.id
            )
        );
    }
    hold.release();
    pg::Session session(context.connect);
    drop_copy(session, copy_name(change));
}

Restored restored_before(const Record& record) {
    Restored restored;
    for (const Event& event : record.events()) {
        if (event.kind() == EventKind::swapping) {
            restored.kept = event.data.at("failed_is_kept_as").get<std::string>();
            restored.settings_left = event.data.value("settings_left", std::vector<std::string>());
            restored.carried = carried_from(event.data.at("carried"));
        }
    }
    return restored;
}

}  // namespace tapline::change
