#include "central/schema/revision/execute.hpp"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "central/db/access/maintainers.hpp"
#include "central/schema/revision/fleet_gate.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger_files.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/lock_retry.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/utc_mode.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::revision {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

// "tapline" as a number. Polled, never waited for: a session that waits for an advisory lock holds
// a snapshot, and CREATE INDEX CONCURRENTLY of the one that has it would wait for that in turn.
constexpr std::string_view take_lock_sql = "SELECT pg_try_advisory_lock(32758232781516389)";
constexpr std::string_view lock_holder_sql =
    // Of another role's session only who has pg_read_all_stats sees the time.
    "SELECT a.pid, a.usename, a.application_name, "
    "coalesce(', since ' || floor(extract(epoch FROM now() - a.backend_start))::bigint || ' s', "
    "'') "
    "FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid "
    "WHERE l.locktype = 'advisory' AND l.granted AND l.objsubid = 1 "
    "AND (l.classid::bigint << 32 | l.objid::bigint) = 32758232781516389 "
    "AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())";

milliseconds since(steady_clock::time_point begin) {
    return std::chrono::duration_cast<milliseconds>(steady_clock::now() - begin);
}

std::string describe_holder(pg::Session& session) {
    const pg::Result rows = session.run(lock_holder_sql);
    if (rows.empty()) {
        return "it finished just now";
    }
    return fmt::format(
        "process {} (user {}, application {}{})",
        rows[0].text(0),
        rows[0].text(1),
        rows[0].text(2),
        rows[0].text(3)
    );
}

Error half_done_error(const HalfDone& one, const std::string& directory) {
    const std::string_view word = to_string(one.direction);
    return {
        ErrorKind::refused,
        "half_done",
        fmt::format(
            "this database is half way through the {} of {}, since {}", word, one.id, one.began_at
        ),
        fmt::format(
            "finish it first: `tapline-central {} --lineage {} {}{}`; if that is impossible, fix "
            "the schema by hand and run `stamp --purge` with the revision that the schema matches",
            word,
            to_string(one.lineage),
            one.direction == Direction::upgrade ? one.id : std::string("-1"),
            directory_option(directory)
        )};
}

bool set_has_lineage(const LineageSet& set, LineageName name) {
    return std::ranges::find(set, name, &DatabaseLineage::name) != set.end();
}

/// What is applied now and won't be once `wanted` is stamped.
IdSet unstamped(
    const Lineage& lineage,
    const std::vector<std::string>& heads,
    const std::vector<std::string>& wanted
) {
    IdSet gone = applied_with_files(lineage, heads);
    for (const std::string& id : lineage.with_ancestors(wanted)) {
        gone.erase(id);
    }
    return gone;
}

/// Stops the user's revisions until a person has agreed to the end of the UTC mode.
void refuse_in_utc_mode(pg::Session& session) {
    if (leaves_utc_mode(session)) {
        throw Error(
            ErrorKind::refused,
            "utc_mode",
            "this database is still in the UTC mode of tapline 0.1.0, and ending that may change "
            "the results of your SQL",
            "nothing was changed; run `tapline-central deploy`, which shows what may change"
        );
    }
}

}  // namespace

Runner::Runner(const LineageSet& set, RunOptions options)
    : set_(set),
      options_(std::move(options)),
      session_(options_.connect),
      ledger_(session_),
      state_(options_.connect, session_) {}

AppliedHeads Runner::applied() {
    AppliedHeads heads;
    for (const DatabaseLineage& one : set_) {
        heads.push_back(ledger_.heads(one.name));
    }
    return heads;
}

IdSet Runner::applied_elsewhere() {
    if (set_has_lineage(set_, LineageName::app)) {
        return {};
    }
    const std::vector<std::string> heads = ledger_.heads(LineageName::app);
    IdSet there(heads.begin(), heads.end());
    const LineageSet bar = load_lineages({std::nullopt, LineageName::app});
    for (const std::string& id : heads) {
        if (bar.front().lineage.find(id) != nullptr) {
            there.merge(bar.front().lineage.with_ancestors({id}));
            continue;
        }
        // A revision of the bar's own that no file of ours has stands on all that we know.
        there.merge(bar.front().lineage.with_ancestors(bar.front().lineage.heads()));
    }
    return there;
}

RunReport Runner::upgrade(const std::string& target) {
    return run(preview(Direction::upgrade, target));
}

RunReport Runner::downgrade(const std::string& target) {
    return run(preview(Direction::downgrade, target));
}

RunReport Runner::revert(const IdSet& ids) {
    return run(preview_revert(ids));
}

Runner::Preview Runner::preview_revert(const IdSet& ids) {
    Preview planned{lock_and_check_files(Direction::downgrade), {}};
    planned.steps = plan_set_revert(set_, planned.heads, ids, applied_elsewhere());
    check_steps(Direction::downgrade, planned);
    return planned;
}

void Runner::take_runner_lock() {
    constexpr int oldest = 140'000;
    if (session_.server_version() < oldest) {
        throw Error(
            ErrorKind::refused,
            "server_too_old",
            fmt::format("this server is PostgreSQL {}", session_.server_version() / 10'000),
            "tapline needs PostgreSQL 15 to 18 (docs/reference/install.md)"
        );
    }
    // A revision can leave state that no reset removes, such as a loaded library.
    session_.forbid_reuse();
    // The lock would stay with whoever gets the server's session next.
    const auto begin = steady_clock::now();
    bool told = false;
    while (!session_.run(take_lock_sql)[0].boolean(0)) {
        const std::string holder = describe_holder(session_);
        if (since(begin) > options_.lock_wait) {
            throw Error(
                ErrorKind::refused,
                "runner_busy",
                fmt::format("another upgrade of this database is running: {}", holder),
                "wait for that upgrade to finish, then run this command again; it resumes where "
                "the other upgrade stopped"
            );
        }
        stop_if_asked(options_, "waiting for another upgrade");
        if (!told) {
            told = true;
            say(fmt::format("waiting for another upgrade: {}", holder));
        }
        std::this_thread::sleep_for(jittered(milliseconds(250)));
    }
}

RunReport Runner::run(Preview planned) {
    auto& [heads, steps] = planned;
    end_harmless_utc_mode(session_);
    store_files(session_, set_, heads, steps);
    RunReport report;
    report.heads = std::move(heads);
    for (const PartStep& step : steps) {
        report.steps.push_back(run_step(step, report.heads[step.part]));
        if (options_.after_step) {
            options_.after_step(report.heads);
        }
    }
    // The steps may have made the table for the copies.
    if (!steps.empty()) {
        store_files(session_, set_, report.heads);
    }
    note_minimums(session_, set_, report.heads);
    return report;
}

AppliedHeads Runner::lock_and_check_files(Direction direction) {
    take_runner_lock();
    AppliedHeads heads = applied();
    refuse_unknown(heads);
    for (std::size_t i = 0; i < set_.size(); ++i) {
        check_digests(ledger_, set_[i], heads[i], direction);
    }
    return heads;
}

Runner::Preview Runner::preview(Direction direction, const std::string& target) {
    Preview planned{lock_and_check_files(direction), {}};
    planned.steps = plan_set(set_, planned.heads, direction, target, applied_elsewhere());
    check_steps(direction, planned);
    return planned;
}

void Runner::check_steps(Direction direction, const Preview& planned) {
    const auto& [heads, steps] = planned;
    check_half_done(steps);
    if (std::ranges::any_of(steps, [this](const PartStep& step) {
            return !is_built_in(set_[step.part].name, set_[step.part].lineage.at(step.step.id));
        })) {
        refuse_in_utc_mode(session_);
    }
    IdSet gone;
    for (const PartStep& step : steps) {
        if (direction == Direction::downgrade && set_[step.part].name == LineageName::app) {
            gone.insert(step.step.id);
        }
    }
    check_dependents(gone);
    for (const PartStep& step : steps) {
        // A file that can't run stops everything before the first step, not half way.
        [[maybe_unused]] const auto pieces =
            pieces_of(set_[step.part].lineage.at(step.step.id), step.step.direction);
    }
    if (options_.gate) {
        options_.gate(heads, steps);
    }
    check_contracts(session_, set_, steps);
}

void Runner::check_dependents(const IdSet& gone) {
    if (gone.empty() || set_has_lineage(set_, LineageName::tapline)) {
        return;  // with both in the plan, interleave() has seen to it
    }
    const LineageSet other = load_lineages({std::nullopt, LineageName::tapline});
    const Lineage& ours = other.front().lineage;
    for (const std::string& id : applied_with_files(ours, ledger_.heads(LineageName::tapline))) {
        for (const std::string& needed : ours.needs_elsewhere(id)) {
            if (gone.contains(needed)) {
                throw Error(
                    ErrorKind::refused,
                    "dependency_missing",
                    fmt::format("{} of the lineage tapline is applied and needs {}", id, needed),
                    "nothing was changed; leave --lineage out, so that both lineages are "
                    "downgraded in the right order"
                );
            }
        }
    }
}

void Runner::check_half_done(const std::vector<PartStep>& steps) {
    HalfDoneLedger ledger(session_);
    for (std::size_t i = 0; i < set_.size(); ++i) {
        for (const HalfDone& one : ledger.all(set_[i].name)) {
            // The first of its lineage: with others before it, it wouldn't be what was begun.
            const auto first = std::ranges::find(steps, i, &PartStep::part);
            const bool goes_on = first != steps.end() && first->step.id == one.id &&
                                 first->step.direction == one.direction;
            if (!goes_on) {
                throw half_done_error(one, set_[i].directory);
            }
        }
    }
}

StepDone Runner::run_step(const PartStep& step, std::vector<std::string>& heads) {
    const auto begin = steady_clock::now();
    const DatabaseLineage& one = set_[step.part];
    const std::string line = fmt::format(
        "{} {} ({})", to_string(step.step.direction), step.step.id, to_string(one.name)
    );
    if (options_.announce_step) {
        options_.announce_step(line);
    } else {
        say(line);
    }
    try {
        StepRunner(session_, options_, one, step.step, heads, state_).run();
    } catch (const Error& error) {
        log_failure(step, heads, error.what());
        throw;
    }
    heads = step.step.heads_after;
    return {one.name, step.step.id, step.step.direction, since(begin), state_.notices.all()};
}

void Runner::log_failure(
    const PartStep& step, const std::vector<std::string>& heads, const std::string& why
) {
    if (!session_.is_open()) {
        return;
    }
    LogEntry entry;
    entry.lineage = set_[step.part].name;
    entry.id = step.step.id;
    entry.action = std::string(to_string(step.step.direction));
    entry.failed = true;
    entry.heads_after = heads;
    entry.error = why;
    try {
        pg::Transaction transaction(session_);
        ledger_.bootstrap(entry.lineage);
        ledger_.write_notices(step.step, state_.notices);
        ledger_.write(entry);
        transaction.commit();
    } catch (const Error& error) {
        say(fmt::format("  the failure could not be logged: {}", error.what()));
    }
}

RunReport Runner::stamp(const std::vector<std::string>& targets, bool purge) {
    return *stamp_if({targets, purge, {}, {}});
}

std::optional<RunReport> Runner::stamp_if(const StampRequest& request) {
    access::require_maintainer(session_, "stamp");
    take_runner_lock();
    if (!request.purge) {
        check_half_done({});
        refuse_unknown(applied());
    }
    const std::vector<StampPart> parts =
        plan_set_stamp(set_, applied(), request.targets, request.purge);
    for (std::size_t i = 0; i < set_.size(); ++i) {
        if (parts[i].named && set_[i].name == LineageName::app) {
            const std::vector<std::string>& after = parts[i].plan.heads_after;
            const IdSet gone = unstamped(set_[i].lineage, ledger_.heads(set_[i].name), after);
            check_dependents(gone);
            // --purge records a repair by hand, which has already happened.
            if (!request.purge) {
                compat::refuse_removal(session_, {gone.begin(), gone.end()});
                if (std::ranges::any_of(after, [&](const std::string& id) {
                        return !is_built_in(LineageName::app, set_[i].lineage.at(id));
                    })) {
                    refuse_in_utc_mode(session_);
                }
            }
        }
    }
    if (request.look && !request.look(parts)) {
        return std::nullopt;
    }
    end_harmless_utc_mode(session_);
    pg::Transaction transaction(session_);
    session_.set_local_timeouts(options_.lock_timeout, milliseconds(0));
    // Again, because looking takes its time and somebody may have been taken off the list.
    access::require_maintainer(session_, "stamp");
    for (std::size_t i = 0; i < set_.size(); ++i) {
        if (parts[i].named) {
            stamp_one(i, parts[i].plan.heads_after);
            forget_half_done(set_[i].name);
        }
    }
    if (access::list_first_maintainer(session_, who())) {
        say("this role is the first maintainer now; `tapline-central maintainers` lists them");
    }
    if (request.beside) {
        request.beside(session_);
    }
    // In the stamp's own transaction, so that what it says is contracted is so for the fleet as
    // well.
    const AppliedHeads stamped = applied();
    forget_minimums(session_, set_, stamped);
    note_minimums(session_, set_, stamped);
    test_stop_at("stamp.written");
    transaction.commit();
    test_stop_at("stamp.committed");
    return RunReport{{}, applied()};
}

void Runner::forget_half_done(LineageName lineage) {
    HalfDoneLedger ledger(session_);
    for (const HalfDone& one : ledger.all(lineage)) {
        say(fmt::format("{} was half done; this stamp overrides that state", one.id));
        ledger.remove(one);
    }
}

void Runner::refuse_unknown(const AppliedHeads& heads) const {
    for (std::size_t i = 0; i < set_.size(); ++i) {
        for (const std::string& id : heads[i]) {
            if (set_[i].lineage.find(id) == nullptr) {
                throw VersionTableError(
                    ErrorKind::refused,
                    "unknown_revision",
                    fmt::format(
                        "the lineage {} of this database is at {}, and no file has that id",
                        to_string(set_[i].name),
                        id
                    ),
                    "name your revision files with --dir DIR; `tapline-central recognise` "
                    "identifies the schema's revision"
                );
            }
        }
    }
}

void Runner::stamp_one(std::size_t index, const std::vector<std::string>& after) {
    const DatabaseLineage& one = set_[index];
    ledger_.bootstrap(one.name);
    const std::vector<std::string> before_rows = ledger_.heads(one.name);
    ledger_.move_heads(one.name, before_rows, after);
    if (one.name == LineageName::app) {
        set_keeps_alembic(session_, false);
    }
    const std::map<std::string, std::string> known = ledger_.digests(one.name);
    LogEntry entry;
    entry.lineage = one.name;
    entry.action = "stamp";
    entry.heads_before = before_rows;
    entry.heads_after = after;
    entry.id = "base";
    if (after.empty()) {
        ledger_.write(entry);
    }
    for (const std::string& id : one.lineage.with_ancestors(after)) {
        const Revision& revision = one.lineage.at(id);
        const auto before = known.find(id);
        entry.id = id;
        entry.digest = digest(revision);
        entry.downgrade_sql = revision.downgrade.raw;
        if (std::ranges::contains(after, id) || before == known.end() ||
            before->second != entry.digest) {
            ledger_.write(entry);
        }
    }
}

}  // namespace tapline::revision
