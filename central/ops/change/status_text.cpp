#include "central/ops/change/status_text.hpp"

#include <algorithm>
#include <array>
#include <set>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/change/pause.hpp"
#include "central/ops/change/rehearse.hpp"
#include "central/ops/change/report.hpp"
#include "central/ops/change/review.hpp"
#include "central/ops/change/transfer.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/rollback/lost_files.hpp"
#include "central/ops/rollback/restore.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "central/schema/revision/half_done.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::change {

namespace {

struct PlanProgress {
    std::string words;
    bool half_changed = false;
    bool half_rolled_back = false;  ///< a step's downgrade is half done, so no run can start
};

bool is_half_downgraded(pg::Session& session, const std::string& step) {
    return std::ranges::any_of(
        std::array{revision::LineageName::app, revision::LineageName::tapline},
        [&](revision::LineageName lineage) {
            const auto half = revision::HalfDoneLedger(session).find(lineage, step);
            return half && half->direction == revision::Direction::downgrade;
        }
    );
}

/// How far the database has come in the plan. The record of a killed run can't know that.
PlanProgress read_plan_progress(const Connect& connect, const Plan& plan) {
    try {
        pg::Session session(connect());
        require_planned_database(session, plan);
        if (const std::string half = half_done_step(session); !half.empty()) {
            return {
                fmt::format("in the middle of {}", half), true, is_half_downgraded(session, half)};
        }
        const revision::LineageSet set = planned_files(plan);
        if (!has_planned_steps(plan, set)) {
            return {"unknown, because the revision files differ from the plan: restore them"};
        }
        const auto heads = heads_now(set, connect());
        if (heads == plan.begins_at) {
            return {"before its first step"};
        }
        const auto left = steps_to_do(plan, set, heads, NewerFiles::left_out);
        if (!left) {
            return {"at a revision that isn't in the plan"};
        }
        if (left->empty()) {
            return {"at its end: every step is done"};
        }
        return {
            fmt::format("between two steps: {} of {} are left", left->size(), plan.steps.size()),
            true};
    } catch (const Error& error) {
        return {"unknown, because it can't be queried: " + strip_error_detail(error.what())};
    }
}

std::string activity_text(const Record& record) {
    std::string text;
    for (const Event& event : record.events()) {
        const std::string what = event.kind() == EventKind::started ? "the backup"
                                 : event.kind() == EventKind::step
                                     ? "step " + event.data.value("id", "")
                                 : event.kind() == EventKind::migrated ? "the checks"
                                 : event.kind() == EventKind::left     ? "monitoring"
                                                                       : "";
        text = what.empty()
                   ? text
                   : fmt::format("{} began {} at {}\n", printable(event.who), what, event.at);
    }
    return text;
}

/// Taps wait, perhaps for nobody any more.
std::string hold_of(const Connect& connect) {
    try {
        pg::Session session(connect());
        if (!level::has(session, level::Feature::holds)) {
            return {};
        }
        if (const auto held = hold::current_reason(session)) {
            return held->reason;
        }
        // An expired hold may have frozen a role, which this gives back.
        static_cast<void>(hold::current(session));
        return {};
    } catch (const Error&) {
        return {};
    }
}

void add_progress_and_hold(
    const Connect& connect, const Plan& plan, const PlanProgress& place, ChangeStatus& status
) {
    status.json["database_is"] = place.words;
    status.text += fmt::format("the database is {}\n", place.words);
    if (!plan.files.empty()) {
        status.text += fmt::format("its revision files are in {}\n", printable(plan.files));
    }
    const std::string hold = hold_of(connect);
    if (!hold.empty() && is_settling_paused(connect()).value_or(false)) {
        status.json["hold"] = hold;
        status.json["settling_paused"] = true;
        status.text += settling_text(connect());
    } else if (!hold.empty()) {
        status.json["hold"] = hold;
        status.text += fmt::format(
            "taps are on hold ({}) until the change is resumed or rolled back, or the hold "
            "expires. `hold close` releases them now, but pours may then be settled with partly "
            "migrated data\n",
            hold
        );
    } else if (!plan.writes.empty() && place.half_changed) {
        status.text +=
            "taps are not on hold, so pours are charged with prices and balances that may be only "
            "partly migrated; resume or roll back soon\n";
    }
}

/// A restore leaves the failed database, a refused restore its copy. Nothing removes them.
void add_retained_databases(
    const Connect& connect, const std::string& database, ChangeStatus& status
) {
    constexpr std::string_view kept_sql =
        "SELECT datname, pg_size_pretty(pg_database_size(oid)), format('DROP DATABASE %I', "
        "datname), current_date - to_date(substring(datname FROM "
        "'_failed_([0-9]{4}_[01][0-9]_[0-3][0-9])_'), 'YYYY_MM_DD') "
        "FROM pg_database WHERE starts_with(datname, $1 || '_failed_') OR "
        "regexp_replace(datname, '_c[0-9]+_restored$', '') = $1 AND datname <> $1 ORDER BY 1";
    Json kept = Json::array();
    try {
        pg::Session session(connect());
        for (const pg::Row row : session.query(kept_sql, database)) {
            const auto days = row.optional_integer(3);
            kept.push_back(
                {{"database", row.text(0)},
                 {"size", row.text(1)},
                 {"age_days", days ? Json(*days) : Json()}}
            );
            status.text += fmt::format(
                "{} is kept, {}{}; when you no longer need it, run: {}\n",
                row.text(0),
                row.text(1),
                days ? fmt::format(", {} old", counted(*days, "day")) : "",
                row.text(2)
            );
        }
    } catch (const Error&) {  // a change that is over is told of without its database, too
        return;
    }
    status.json["kept_databases"] = kept;
}

/// Some of these scripts wait for a later change, and after that nobody asks about theirs.
void add_lost_files_of_others(const Record& record, ChangeStatus& status) {
    for (const std::string& id : others_with_lost_files(record)) {
        status.json["other_changes_with_lost_rows_files"].push_back(id);
        status.text += fmt::format(
            "a rollback of {0} saved SQL files that are still on disk: see `change status {0}`\n",
            printable(id)
        );
    }
}

/// Only losses that somebody has accepted already: nobody may be led to accept one unseen.
std::string lose_options(const Change& change) {
    std::string text;
    std::set<std::string> seen;
    for (const auto& attempt : {change.interrupted, change.rollback}) {
        for (const std::string& loss : attempt ? attempt->lose : std::vector<std::string>()) {
            if (seen.insert(loss).second) {
                text += " --lose " + in_shell_quotes(printable(loss));
            }
        }
    }
    return text;
}

/// Without the options of the first attempt, the second would take another way or be refused.
/// Empty: no command of a person is unfinished.
std::string finish_rollback(const Change& change) {
    const auto& rollback = change.unfinished_rollback();
    // A rollback of phases without an option was started by monitoring.
    if (!rollback || (rollback->target && rollback->option == RollbackOption::none)) {
        return {};
    }
    return fmt::format(
        "`change recover {}{}{}{}` finishes the rollback{}",
        change.id,
        rollback->option == RollbackOption::none ? "" : " " + to_cli_flags(rollback->option),
        rollback->charge_again ? " --charge-again" : "",
        lose_options(change),
        change.refusal.empty() ? "" : " (if it lists more losses, add the options that it prints)"
    );
}

std::string finish_half_done_rollback(const Change& change) {
    if (std::string finish = finish_rollback(change); !finish.empty()) {
        return finish;
    }
    return fmt::format(fmt::runtime(traits_of(change.planned()).half_done_status), change.id);
}

std::string why_still_unverified(const Record& record, const Change& change) {
    if (change.backup_unverified.empty()) {
        return {};
    }
    try {
        const auto directory = backups_of(record);
        const bool is_verified =
            !directory.empty() && !backup::Store(directory).read(change.backup).verified_at.empty();
        return is_verified ? "" : change.backup_unverified;
    } catch (const Error&) {
        return change.backup_unverified;
    }
}

/// Somebody has rolled back some phases of a key conversion on purpose.
bool were_phases_undone_by_operator(const Change& change) {
    return change.state == State::failed &&
           change.failure.code == FailureCode::phases_undone_by_operator;
}

void add_rollback_under_way(const Change& change, const std::string& way, ChangeStatus& status) {
    status.text += fmt::format(
        "{} ({}) is being rolled back by {} since {}\n{}\n"
        "next: wait until the rollback has finished\n",
        change.id,
        change.planned().title,
        printable(change.taken_back_by.who),
        change.taken_back_by.at,
        way
    );
    status.json["next"] = "wait: it is being rolled back";
}

/// -> what to do next
std::string add_busy(const Holder& holder, ChangeStatus& status) {
    status.json["busy"] = {
        {"verb", holder.verb}, {"who", holder.who}, {"since", holder.since}, {"pid", holder.pid}};
    status.text += holder.text() + "\n";
    const bool may_ask =
        holder.change.empty() && (holder.verb == "run" || holder.verb == "recover" ||
                                  holder.verb == "apply" || holder.verb == "undo");
    return may_ask ? "that command has changed nothing yet and may be waiting for its "
                     "confirmation word: answer it, or end that process"
                   : "wait for that command to end";
}

void add_rollback_attempts(const Change& change, ChangeStatus& status) {
    const bool unfinished = change.unfinished_rollback().has_value();
    status.json["rollback_unfinished"] = unfinished;
    if (unfinished && change.state == State::closed) {
        status.text +=
            "its rollback was interrupted and is unfinished: the change is still applied\n";
    }
    if (!change.refusal.empty()) {
        status.json["rollback_refused"] = change.refusal;
        status.text +=
            fmt::format("the last `change recover` changed nothing: {}\n", change.refusal);
    }
}

bool withdrew_prices(const Event& event) {
    return event.kind() == EventKind::recovered && event.data.contains("withdrawn_prices") &&
           event.data.at("withdrawn_prices") > 0;
}

std::string correction_advice(const Record& record) {
    if (std::ranges::none_of(record.events(), withdrew_prices)) {
        return {};
    }
    return fmt::format(
        "`reconcile --correct --change {}` lists the pours that were charged at its prices",
        record.id()
    );
}

/// Returns what to do if the database would refuse the commands that the record suggests, else "".
std::string advice_from_database(
    const Connect& connect, const std::string& directory, const Change& change
) {
    const Plan& plan = change.planned();
    const bool is_closed = change.state == State::closed;
    if (is_over(change.state) && (!is_closed || newest_to_undo(directory, plan) != change.id)) {
        return {};
    }
    try {
        pg::Session session(connect());
        if (plan_transfer(session, directory, change.id)) {
            return fmt::format(
                "this change belongs to {} on server {}. If this database replaces it, after "
                "pg_upgrade or a move, run `change transfer {}`; otherwise set DATABASE_URL to it",
                plan.database,
                plan.cluster,
                change.id
            );
        }
        if (is_closed) {
            require_own_heads(session, change);
        }
    } catch (const Error& error) {
        if (error.code() == "not_the_successor") {
            return fmt::format(
                "set DATABASE_URL to {} on server {}, to which this change belongs",
                plan.database,
                plan.cluster
            );
        }
        if (error.code() == "not_the_newest") {
            return fmt::format(
                "nothing: the change is over, and can't be rolled back: {}", error.what()
            );
        }
        // The status must stay readable while the database is down.
    }
    return {};
}

/// Retention deletes a change's backup after a year, and a new server may never have had it.
std::string advice_without_backup(
    const std::filesystem::path& backups, const Record& record, const Change& change
) {
    if (change.state != State::closed || change.backup.empty() ||
        is_own_upgrade(change.planned()) ||
        (change.rehearsal && change.rehearsal->downgrade_proven) ||
        newest_to_undo(record.directory().parent_path(), change.planned()) != change.id) {
        return {};
    }
    try {
        for (const std::filesystem::path& directory : {backups, backups_of(record)}) {
            if (std::filesystem::exists(directory / (change.backup + ".dump"))) {
                return {};
            }
        }
    } catch (const std::filesystem::filesystem_error&) {  // this user may not look
        return {};
    }
    return fmt::format(
        "nothing: the change is over. A rollback needs its backup {}, which isn't in {}",
        change.backup,
        printable(backups.string())
    );
}

bool awaits_rehearsal(const Change& change) {
    return change.state == State::planned && !change.is_stopped_by_rehearsal() &&
           !is_blocked_by_lint(change.planned());
}

void add_recorded_details(
    const Record& record, const Change& change, bool is_alive, ChangeStatus& status
) {
    if (change.state < State::running || (change.is_corrected && !is_over(change.state))) {
        status.text += window_text(change.planned()) + review_text(record, change);
    }
    if (change.is_stopped_by_rehearsal()) {
        status.json["rehearsal_failure"] = change.rehearsal_failure;
        status.text += fmt::format("the rehearsal FAILED: {}\n", change.rehearsal_failure);
    }
    if (const auto& rejection = change.rejection) {
        status.json["rejection"] = {
            {"who", rejection->by.who}, {"at", rejection->by.at}, {"comment", rejection->comment}};
        status.text += rejection_text(*rejection) + "\n";
    }
    if (change.is_running() && is_alive) {
        status.text += activity_text(record);
    }
    if (!change.failure.message.empty()) {
        status.json["failure"] = change.failure.message;
        status.text += fmt::format(
            "{}{}\n",
            were_phases_undone_by_operator(change) ? "" : "it failed: ",
            change.failure.message
        );
    }
    add_rollback_attempts(change, status);
}

struct NextCommands {
    std::string run;
    std::string resume;
    std::string undo;
};

NextCommands next_commands(const Change& change, Audience audience) {
    const bool is_script = audience == Audience::script;
    const std::string undo =
        is_undone_by_deploy(change)
            ? "`deploy --undo`"
            : fmt::format("`change {} {}`", is_script ? "recover" : "undo", change.id);
    if (change.plan && change.plan->by_deploy) {
        return {"`deploy`", "`deploy`", undo};
    }
    const std::string run = fmt::format("`change run {}`", change.id);
    return {run, is_script ? run : "`change apply` (or " + run + ")", undo};
}

}  // namespace

std::string after_failed_rehearsal(const std::string& id) {
    return fmt::format(
        "fix and commit the revision, or repair the data, and run `tapline-central change apply`. "
        "If the plan is somebody else's or has approvals, first run `tapline-central change "
        "abandon {} --reason WHY`",
        id
    );
}

std::string next_among(
    const std::string& directory, const Change& change, bool interrupted, Audience audience
) {
    if (change.state == State::closed) {
        if (const std::string newest = newest_to_undo(directory, change.planned());
            newest != change.id) {
            return fmt::format(
                "nothing: the change is over. To roll it back, first roll back the later change {}",
                newest
            );
        }
    }
    return next_of(change, interrupted, audience);
}

std::string next_of(const Change& change, bool interrupted, Audience audience) {
    if (const std::string finish = finish_rollback(change); !finish.empty()) {
        return change.state == State::closed
                   ? finish + "; to keep the change after all, do nothing"
                   : fmt::format(
                         "{}; only if you want to keep the change after all, run `change run {}`",
                         finish,
                         change.id
                     );
    }
    if (were_phases_undone_by_operator(change)) {
        return fmt::format(
            "`change recover {0}` rolls back the rest; or, once the reason for the rollback is "
            "gone, `change run {0}` resumes the change",
            change.id
        );
    }
    const auto [run, resume, undo] = next_commands(change, audience);
    if (interrupted) {
        return fmt::format("{} resumes the change, and {} rolls it back", resume, undo);
    }
    if (change.state < State::running && change.plan &&
        is_blocked_by_lint(*change.plan, change.rehearsal)) {
        return blocked_advice;
    }
    if (change.is_stopped_by_rehearsal()) {
        return after_failed_rehearsal(change.id);
    }
    switch (change.state) {
        case State::planned:
            return fmt::format("`change rehearse {}`", change.id);
        case State::rehearsed:
            return fmt::format(
                "`change approve {} --as ROLE`; these roles are missing: {}",
                change.id,
                joined(change.missing_roles())
            );
        case State::approved:
            return run + ", in its window";
        case State::running:
        case State::verifying:
            return "wait: the change is running";
        case State::failed:
            return fmt::format(
                "{} rolls the change back; or fix the cause, and {} "
                "resumes it{}",
                undo,
                resume,
                change.failure.code == FailureCode::post_checks
                    ? " (--despite 'STATEMENT' skips a failing smoke check)"
                    : ""
            );
        case State::closed:
            return fmt::format(
                "nothing: the change is over. {} can roll it back until a later change is applied",
                undo
            );
        case State::split:
            return "`deploy` runs its steps, as changes and rollouts of their own";
        case State::recovered:
        case State::abandoned:
            return change.rejection ? "address the comment; `change apply` then plans a new change"
                                    : "nothing: the change is over";
    }
    return "";
}

std::string lost_files_text(const Record& record) {
    const auto files = lost_files_of(record);
    if (files.empty()) {
        return {};
    }
    const auto count = [&record](EventKind kind) {
        return std::ranges::count(record.events(), kind, &Event::kind);
    };
    const char* advice =
        "an unfinished rollback saved SQL that applies lost rows again; run it only for rows that "
        "are really gone";
    if (count(EventKind::recovering) == count(EventKind::stays)) {
        advice =
            "these files are from a rollback that changed nothing. No row was lost, so don't run "
            "them. Delete them, because they hold guests' data";
    } else if (count(EventKind::recovered) > 0) {
        advice =
            "the rollback saved SQL that applies the lost rows again. If nobody has run it yet, "
            "read each file, run it once and delete it. Keep a file that ends in -later.sql until "
            "a later change has added its tables and columns again. The files are";
    }
    return fmt::format("{}: {}\n", advice, joined(files));
}

std::string contacts_text(const Settings& settings) {
    return settings.contacts.empty()
               ? ""
               : fmt::format("if you need help, call {}\n", joined(settings.contacts, "; or "));
}

std::string window_text(const Plan& plan) {
    const std::string& from = plan.window.from;
    const std::string& until = plan.window.until;
    return from.empty() && until.empty() ? ""
                                         : fmt::format(
                                               "window: {} to {}\n",
                                               from.empty() ? "now" : from,
                                               until.empty() ? "any time" : until
                                           );
}

std::string retained_databases_text(const Connect& connect, const std::string& database) {
    ChangeStatus status;
    add_retained_databases(connect, database, status);
    return status.text;
}

ChangeStatus describe_status(
    const Connect& connect,
    const std::string& directory,
    const std::filesystem::path& backups,
    const Record& record
) {
    const Change change = fold(record);
    const Plan& plan = change.planned();
    const bool held = Lock::is_at_work(directory, change.id);
    const bool interrupted = change.is_running() && !held;
    const bool taken_back = held && change.is_rolling_back();
    ChangeStatus status;
    status.attention = interrupted || (change.state == State::failed && !taken_back);
    status.json = {
        {"change", change.id},
        {"title", plan.title},
        {"database", plan.database},
        {"state", to_string(change.state)},
        {"cut", interrupted},
        {"taken_back_now", taken_back},
        {"backup_unverified", why_still_unverified(record, change)},
        {"missing_roles", change.missing_roles()}};
    const std::string way = way_text(change, record.events(), !held && status.attention);
    status.json["way"] = way;
    if (taken_back) {
        add_rollback_under_way(change, way, status);
        return status;
    }
    status.text = fmt::format(
        "{} ({}): {}{}\n{}\n",
        change.id,
        plan.title,
        to_string(change.state),
        interrupted ? ", but its process has ended" : "",
        way
    );
    add_recorded_details(record, change, held, status);
    status.text += unverified_backup_text(why_still_unverified(record, change));
    const PlanProgress place =
        status.attention ? read_plan_progress(connect, plan) : PlanProgress{};
    if (status.attention) {
        add_progress_and_hold(connect, plan, place, status);
    }
    if (is_over(change.state)) {
        add_retained_databases(connect, plan.database, status);
        add_lost_files_of_others(record, status);
    }
    if (change.state == State::recovered || change.rollback) {
        // The terminal that named them may be gone.
        status.json["lost_rows_files"] = lost_files_of(record);
        status.text += lost_files_text(record);
    }
    const auto holder = Lock::holder(directory);
    std::string fixed = holder && !held          ? add_busy(*holder, status)
                        : place.half_rolled_back ? finish_half_done_rollback(change)
                                                 : correction_advice(record);
    if (fixed.empty() && !held) {
        fixed = advice_from_database(connect, directory, change);
    }
    if (fixed.empty()) {
        fixed = advice_without_backup(backups, record, change);
    }
    const std::string first =
        awaits_rehearsal(change) && lacks_backup(backups, plan) ? "`backup take`, then " : "";
    const auto next = [&](Audience audience) {
        return fixed.empty() ? first + next_among(directory, change, interrupted, audience) : fixed;
    };
    status.json["next"] = next(Audience::script);
    status.text += fmt::format("next: {}\n", next(Audience::person));
    return status;
}

std::string unverified_backup_text(const std::string& why) {
    if (why.empty()) {
        return {};
    }
    return fmt::format(
        "the run couldn't verify its backup, so a rollback by restore may fail: "
        "{}\n`tapline-central backup verify ID` tries again\n",
        printable(why)
    );
}

}  // namespace tapline::change
