#include "central/ops/plan/held_taps.hpp"

#include <algorithm>
#include <exception>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

/// A restored database that has taken the name has no hold.
constexpr std::string_view lost_sql =
    "SELECT oid::bigint = $1 AND tapline.hold_reason() IS DISTINCT FROM $2 FROM pg_database "
    "WHERE datname = current_database()";
constexpr std::string_view database_sql =
    "SELECT oid::bigint FROM pg_database WHERE datname = current_database()";
constexpr std::chrono::seconds least_left{30};
constexpr std::chrono::seconds more_time{60};

/// Returns nullopt in the middle of a revision, and if the database doesn't answer.
std::optional<std::string> completed_heads(const pg::ConnectOptions& connect) {
    try {
        pg::Session session(connect);
        return half_done_step(session).empty() ? std::optional(backup::heads_of(session))
                                               : std::nullopt;
    } catch (const Error&) {
        return std::nullopt;
    }
}

}  // namespace

void end_hold(const pg::ConnectOptions& connect, const std::optional<std::string>& change_id) {
    pg::Session session(connect);
    if (!level::has(session, level::Feature::holds)) {
        return;
    }
    if (const auto open = hold::current(session);
        open && (!change_id || open->owner.change_id == change_id)) {
        static_cast<void>(hold::close(session, revision::who()));
    }
}

void refuse_hold_of_running_change(pg::Session& session) {
    const std::optional<hold::Hold> open = hold::current(session);
    if (open && open->owner.change_id && DatabaseLock::is_held(session)) {
        throw Error(
            ErrorKind::refused,
            "change_at_work",
            fmt::format("{} is running and will close its own hold", open->reason),
            "wait for it: `tapline-central change status` shows its progress. Only if its process "
            "hangs, use `hold close --despite-change`"
        );
    }
}

bool has_hold_of_killed_run(const pg::ConnectOptions& connect, const Change& change) {
    const State killed_in = change.before_recovering.first;
    const bool was_killed = killed_in == State::running || killed_in == State::verifying;
    pg::Session session(connect);
    const auto open =
        level::has(session, level::Feature::holds) ? hold::current(session) : std::nullopt;
    return open && open->owner.change_id == change.id && (was_killed || open->paused);
}

ChangeHold::ChangeHold(
    const pg::ConnectOptions& connect,
    Record& record,
    const std::string& freeze_role,
    const HoldTimes& times
)
    : connect_(connect), record_(record), owner_{record.id()} {
    require_lock(record_);
    pg::Session session(connect_);
    if (!level::has(session, level::Feature::holds)) {
        record_.add(EventKind::held, {{"note", no_holds_yet}});
        return;
    }
    database_ = session.integer(database_sql);
    hold::OpenOptions open;
    open.owner = owner_;
    open.length = std::chrono::minutes(times.minutes);
    if (times.spread_seconds) {
        open.spread = std::chrono::seconds(*times.spread_seconds);
    }
    open.freeze_role = freeze_role;
    open.who = revision::who();
    const hold::Hold made = [&] {
        // Of a run of the same change that was killed; a person's own is refused by open.
        if (const auto left = hold::take_over(session, open)) {
            return *left;
        }
        try {
            return hold::open(session, open);
        } catch (const Error& error) {
            if (error.code() == "not_drained") {
                end_hold(connect_, owner_.change_id);
            }
            throw;
        }
    }();
    held_ = true;
    paused_ = made.paused;
    record_.add(EventKind::held, {{"ends_at", made.ends_at}, {"frozen_role", made.frozen_role}});
    keeper_ = std::thread([this] { keep(); });
}

void ChangeHold::keep() {
    constexpr std::chrono::seconds period{5};
    for (auto next = std::chrono::steady_clock::now() + period; !over_;) {
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
        if (std::chrono::steady_clock::now() < next) {
            continue;
        }
        next = std::chrono::steady_clock::now() + period;
        try {
            pg::Session session(connect_);
            session.run("SET lock_timeout = '2s'");
            const bool lost = session.boolean(lost_sql, database_, hold::encode_reason(owner_));
            if (lost && !over_ && !lost_.exchange(true)) {
                report_lines("somebody has closed the hold: taps are served while the steps run\n");
            }
            if (hold::prolong(session, least_left, more_time) && !prolonged_.exchange(true)) {
                report_lines(
                    "the change is taking longer than --hold: taps stay on hold until it ends\n"
                );
            }
        } catch (const Error&) {
            // A server that is away settles nothing; the next try is soon.
            continue;
        }
    }
}

// NOLINTNEXTLINE(bugprone-exception-escape): only a bug or a lack of memory gets past the catch.
ChangeHold::~ChangeHold() {
    if (held_ && (paused_ || stays_on_failure_) && std::uncaught_exceptions() > 0) {
        stop_keeper();
        report_lines("taps stay on hold, because the change is unfinished: see `change status`\n");
        return;
    }
    try {
        release();
    } catch (const Error& error) {
        report_lines(fmt::format(
            "the hold couldn't be closed ({}); see `change status`\n",
            strip_error_detail(error.what())
        ));
    }
}

void ChangeHold::pause() {
    if (!held_ || paused_) {
        return;
    }
    const bool keep_frozen = fold(record_).planned().settings.keep_frozen;
    pg::Session session(connect_);
    paused_ = hold::pause(session, owner_, keep_frozen);
    if (paused_) {
        record_.add(EventKind::paused, {{"keep_frozen", keep_frozen}});
    }
}

void ChangeHold::pause_during(const std::function<void()>& downgrade) {
    const bool was_paused = paused_;
    const auto before = completed_heads(connect_);
    if (!fold(record_).planned().writes.empty() ||
        std::ranges::count(record_.events(), EventKind::paused, &Event::kind) > 0) {
        pause();
    }
    try {
        downgrade();
    } catch (const Error&) {
        if (before && completed_heads(connect_) == before) {
            paused_ = was_paused;
        }
        throw;
    }
}

void ChangeHold::leave_open() {
    stop_keeper();
    held_ = false;
}

void ChangeHold::stop_keeper() {
    over_ = true;
    if (keeper_.joinable()) {
        keeper_.join();
    }
}

void ChangeHold::release() {
    stop_keeper();
    if (!held_) {
        return;
    }
    held_ = false;
    // Whoever has taken the lock may have taken over this hold too.
    require_lock(record_);
    // Its time may have been over before; and a rollback may have taken tapline's tables away.
    end_hold(connect_, owner_.change_id);
    record_.add(
        EventKind::released, {{"prolonged", prolonged_.load()}, {"closed_by_others", lost_.load()}}
    );
}

}  // namespace tapline::change
