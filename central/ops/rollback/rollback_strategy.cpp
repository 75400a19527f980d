#include "central/ops/rollback/rollback_strategy.hpp"

#include <algorithm>
#include <set>
#include <sstream>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/ops/rollback/restore_rights.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view any_journal_sql = "SELECT FROM tapline.journal LIMIT 1";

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
    return session.integer("SELECT oid::bigint FROM pg_database WHERE datname = current_database()"
           ) == restored;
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

bool is_own_revision(const std::string& id) {
    static const auto ours =
        revision::load_lineages({std::nullopt, revision::LineageName::tapline});
    return ours.front().lineage.find(id) != nullptr;
}

bool had_tapline(const Plan& plan) {
    return !plan.begins_at.empty() && !plan.begins_at.back().empty();
}

/// Whether an undo of the plan leaves tapline's own revisions as they are.
bool keeps_own_schema(const Plan& plan) {
    return had_tapline(plan) && !is_own_upgrade(plan);
}

/// Whether the revision is one of tapline's that is no obstacle to an undo of the plan: it stays,
/// or goes with all of tapline.
bool is_left_aside(const std::string& id, const Plan& plan) {
    return (keeps_own_schema(plan) || brings_tapline(plan)) && is_own_revision(id);
}

/// Whether none of the steps that an undo would take back is applied.
bool is_at_start(pg::Session& session, const Plan& plan) {
    if (!keeps_own_schema(plan)) {
        return plan.keeps_alembic ? tapline_heads(session) == plan.rows_before.at(0)
                                  : backup::heads_of(session) == plan.heads_text;
    }
    std::vector<std::string> before = split_at(plan.heads_text, ' ');
    std::erase_if(before, [](const std::string& id) { return id.empty() || is_own_revision(id); });
    return plan.keeps_alembic ||
           revision::Ledger(session).heads(revision::LineageName::app) == before;
}

/// The heads that the change neither began at nor applied.
std::vector<std::string> later_heads(pg::Session& session, const Change& change) {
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
    std::vector<std::string> later;
    for (std::string head; heads >> head;) {
        if (!own.contains(head) && !is_left_aside(head, change.planned())) {
            later.push_back(head);
        }
    }
    return later;
}

/// Whether the revision is, or stands on, one of the plan's. nullopt: no file tells.
std::optional<bool> needs_plan(const std::string& id, const Plan& plan) {
    try {
        for (const revision::DatabaseLineage& part : planned_files(plan)) {
            if (part.lineage.find(id) == nullptr) {
                continue;
            }
            const revision::IdSet needed = part.lineage.with_ancestors({id});
            return std::ranges::any_of(plan.steps, [&needed](const PlannedStep& step) {
                return needed.contains(step.id);
            });
        }
    } catch (const Error&) {
        return std::nullopt;
    }
    return std::nullopt;
}

/// Apart from tapline's own, only a downgrade of the user's revisions can leave a later revision in
/// place.
bool is_independent(const std::string& id, const Change& change) {
    if (is_left_aside(id, change.planned())) {
        return true;
    }
    const Plan plan = undone_part(change).planned();
    const auto is_users = [](const PlannedStep& step) { return step.lineage == "app"; };
    return change.rehearsal && change.rehearsal->has_downgrade() && plan.conversion.empty() &&
           !plan.steps.empty() && std::ranges::all_of(plan.steps, is_users) &&
           needs_plan(id, plan) == false;
}

/// Why a restore of the change's backup would undo more than the change; empty if it wouldn't.
std::string moved_since(pg::Session& session, const Record& record, const Change& change) {
    if (has_alembic_moved(session, change.planned())) {
        return "the bar's Alembic has migrated the database";
    }
    if (const auto later = later_heads(session, change); !later.empty()) {
        return "the database has moved to " + joined(later);
    }
    return has_outlasted_undo(record) ? "an earlier change was undone" : "";
}

/// Asks the files only where a downgrade may be the way: they may be gone.
/// may_lose: a downgrade will do although it doesn't bring all data back.
RollbackStrategy choose(pg::Session& session, const Change& change, bool may_lose) {
    const std::string half = half_done_step(session);
    const Plan& plan = change.planned();
    const auto is_reverted = [&] {
        return change.rollback && change.rollback->way == RollbackMethod::downgrade &&
               std::ranges::all_of(
                   split_at(backup::heads_of(session), ' '),
                   [&](const std::string& head) { return is_independent(head, change); }
               );
    };
    if (half.empty() && (is_at_start(session, plan) || is_reverted())) {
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
    if (may_lose && !change.rehearsal->downgrade_loses.empty()) {
        require_files(change);
        return {RollbackMethod::downgrade, "it doesn't bring all data back"};
    }
    if (!change.rehearsal->downgrade_proven) {
        return {RollbackMethod::restore, "no downgrade: " + change.rehearsal->downgrade_failure};
    }
    require_files(change);
    return {RollbackMethod::downgrade, "proven by the rehearsal on restored rows"};
}

[[noreturn]] void refuse_restore_of_own_upgrade(const Change& change, const std::string& why) {
    throw Error(
        ErrorKind::refused,
        "no_restore",
        fmt::format(
            "{} has only tapline's own revisions, and a restore would apply them again ({})",
            change.id,
            why
        ),
        fmt::format(
            "nothing was changed; only a rehearsed downgrade of finished steps takes them back: "
            "`tapline-central change undo {} --downgrade`. `tapline-central deploy` finishes the "
            "steps",
            change.id
        )
    );
}

/// Rows are carried, and losses found, only between current schemas. An installation that no device
/// has reached has neither, however far it got.
void require_schema_for_restore(pg::Session& session, const Change& change) {
    if (!had_tapline(change.planned()) &&
        (!level::has(session, level::Feature::settling) || session.run(any_journal_sql).empty())) {
        return;
    }
    if (const auto obstacle = access::find_schema_obstacle(session)) {
        throw Error(
            obstacle->kind(),
            obstacle->code(),
            fmt::format(
                "{} can't be rolled back by a restore yet: {}", change.id, obstacle->what()
            ),
            change.state == State::closed
                ? fmt::format("nothing was changed; {}, and repeat this command", obstacle->hint())
                : fmt::format(
                      "nothing was changed. `tapline-central backup restore {} --into NAME` "
                      "restores its backup as a new database. To keep this one, run `change "
                      "abandon {} --reason WHY`, and then `deploy`",
                      change.backup,
                      change.id
                  )
        );
    }
}

bool is_in_force(const Change& change) {
    return change.state >= State::running && change.state < State::recovered;
}

}  // namespace

Change undone_part(Change change) {
    if (change.plan && keeps_own_schema(*change.plan)) {
        std::erase_if(change.plan->steps, [](const auto& step) {
            return step.lineage == "tapline";
        });
    }
    return change;
}

std::string newest_begun(const std::string& directory, const Plan& plan) {
    std::string newest;
    for (const Change& one : changes_of_database(directory, plan)) {
        if (is_in_force(one)) {
            newest = one.id;
        }
    }
    return newest;
}

std::string newest_to_undo(const std::string& directory, const Plan& plan) {
    std::string newest;
    for (const Change& one : changes_of_database(directory, plan)) {
        const bool stays = one.state == State::closed && is_own_upgrade(one.planned()) &&
                           is_left_aside(one.planned().steps.back().id, plan);
        if (is_in_force(one) && !stays) {
            newest = one.id;
        }
    }
    return newest;
}

bool can_stay(const Change& later, const Change& change) {
    const Plan& plan = later.planned();
    return later.state == State::closed && (plan.stamp.empty() || is_own_upgrade(plan)) &&
           !plan.steps.empty() &&
           std::ranges::all_of(plan.steps, [&change](const PlannedStep& step) {
               return is_independent(step.id, change);
           });
}

bool has_outlasted_undo(const Record& record) {
    const std::filesystem::path directory = record.directory().parent_path();
    for (const std::string& id : list_changes(directory)) {
        if (id >= record.id()) {
            break;
        }
        const Record earlier(directory, id, {}, Record::Trust::any);
        std::string staying;
        for (const Event& event : earlier.events()) {
            if (event.kind() == EventKind::recovering) {
                staying = event.data.value(staying_change_key, "");
            }
        }
        if (staying >= record.id() && fold(earlier).state != State::closed) {
            return true;
        }
    }
    return false;
}

RollbackStrategy choose_rollback_strategy(
    const pg::ConnectOptions& connect,
    pg::Session& session,
    const Record& record,
    std::optional<RollbackMethod> asked
) {
    if (is_swapped(session, record)) {
        return {RollbackMethod::nothing, "the restored database is in its place already", true};
    }
    const Change change = undone_part(fold(record));
    const bool is_ours = is_own_upgrade(change.planned());
    const std::string moved = moved_since(session, record, change);
    // The operator must still accept each loss, so nothing is chosen for them here.
    const bool may_lose = asked == RollbackMethod::downgrade || is_ours || !moved.empty() ||
                          (change.host_snapshot.empty() && missing_restore_right(connect));
    RollbackStrategy choice =
        asked == RollbackMethod::restore
            ? RollbackStrategy{RollbackMethod::restore, "asked for by --restore"}
            : choose(session, change, may_lose);
    if (choice.way != RollbackMethod::restore) {
        return choice;
    }
    if (is_ours) {
        refuse_restore_of_own_upgrade(change, choice.why);
    }
    if (asked == RollbackMethod::downgrade) {
        throw Error(
            ErrorKind::refused,
            "no_downgrade",
            fmt::format("{} can't be rolled back by a downgrade ({})", change.id, choice.why),
            "nothing was changed; without --downgrade, its backup is restored"
        );
    }
    if (!moved.empty()) {
        throw Error(
            ErrorKind::refused,
            "not_the_newest",
            fmt::format("{} since {}, and a restore would undo that", moved, change.id),
            "nothing was changed; return to the earlier revision first, or fix forward: "
            "docs/guides/change-schema.md"
        );
    }
    require_schema_for_restore(session, change);
    return choice;
}

void require_recoverable(
    const std::string& directory, const Change& change, const std::string& phases
) {
    const std::string newest = newest_to_undo(directory, change.planned());
    // Without the option, the advice would roll back much more than was asked for.
    const std::string instead = phases.empty() ? newest : newest + " --phases " + phases;
    const bool begun = change.state >= State::running && change.state <= State::failed;
    std::vector<Change> blocking = changes_of_database(directory, change.planned());
    std::erase_if(blocking, [&](const Change& later) {
        return later.id <= change.id || !is_in_force(later) ||
               ((phases.empty() || is_own_upgrade(later.planned())) && can_stay(later, change));
    });
    if (begun && !blocking.empty()) {
        const revision::IdSet ids = planned_ids(blocking.back().planned());
        throw Error(
            ErrorKind::refused,
            "not_the_newest",
            fmt::format(
                "change {1} can't be rolled back, because the later change {0} has been run{2}",
                blocking.back().id,
                change.id,
                ids.empty() ? "" : ", which applied " + first_few({ids.begin(), ids.end()}, 5)
            ),
            fmt::format(
                "changes are rolled back newest first: begin with `change recover {}`. To keep "
                "that change, fix forward instead: docs/guides/change-schema.md",
                phases.empty() ? blocking.back().id : instead
            )
        );
    }
    if (!begun) {
        // The earlier change is unrelated, unless the operator goes back through a key conversion.
        const bool is_repeated_undo = change.state == State::recovered && phases.empty();
        throw Error(
            ErrorKind::refused,
            "wrong_state",
            fmt::format(
                "{} is {}, so there is nothing to roll back", change.id, to_string(change.state)
            ),
            newest.empty() || is_repeated_undo
                ? "`tapline-central change list` shows all changes"
                : fmt::format(
                      "`change recover {}` rolls back the last change that is still applied",
                      instead
                  )
        );
    }
}

void require_own_heads(pg::Session& session, const Change& change) {
    for (const std::string& head : later_heads(session, change)) {
        if (!is_independent(head, change)) {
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

void require_hotfixes_stand(const pg::ConnectOptions& connect, const Change& change) {
    if (pg::Session session(connect); !later_heads(session, change).empty()) {
        require_others_stand(
            planned_files(change.planned()), planned_ids(undone_part(change).planned()), connect
        );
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

void require_downgraded(const ChangeContext& context, const Change& change) {
    const Plan& plan = change.planned();
    require_reverted_schema(
        context.connect,
        drift_of(planned_files(plan), plan, context.connect, *context.work.catalogs),
        change.rehearsal ? change.rehearsal->leftovers : std::vector<std::string>(),
        fmt::format(
            "mend the schema (`tapline-central check --sql`) and repeat this command, or restore "
            "the backup instead: `tapline-central change recover {} --restore`",
            change.id
        )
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
    {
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
    hold.pause_during([&] { revision::Runner(set, run).revert(planned_ids(plan)); });
    test_stop_at("undo.reverted");
    require_downgraded(context, change);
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
