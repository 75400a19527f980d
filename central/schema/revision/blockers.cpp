#include "central/schema/revision/blockers.hpp"

#include <optional>

#include <fmt/format.h>

#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

// Blocks while the table is read, lines of the sort afterwards.
constexpr std::string_view build_sql =
    "SELECT p.phase, CASE WHEN p.blocks_total > 0 THEN (100 * p.blocks_done / p.blocks_total) "
    "WHEN p.tuples_total > 0 THEN (100 * p.tuples_done / p.tuples_total) END::bigint "
    "FROM pg_stat_progress_create_index p WHERE p.pid = $1::int";
constexpr std::chrono::milliseconds build_pause{3'000};
constexpr std::chrono::milliseconds look_pause{100};
constexpr std::chrono::milliseconds look_after{300};

// What they do and since when is shown to their own role and to pg_read_all_stats.
constexpr std::string_view blockers_sql =
    "SELECT pid, usename, application_name, coalesce(', ' || state, '') || coalesce(', ' || "
    "floor(extract(epoch FROM now() - coalesce(xact_start, query_start, backend_start)))::bigint "
    "|| ' s', '') "
    "FROM pg_stat_activity WHERE pid = ANY (pg_blocking_pids($1::int)) ORDER BY pid LIMIT 5";
constexpr std::string_view queue_sql =
    "SELECT count(*) FROM pg_stat_activity WHERE $1::int = ANY (pg_blocking_pids(pid))";

}  // namespace

std::string describe_blockers(pg::Session& session, int pid) {
    std::vector<std::string> parts;
    for (const pg::Row row : session.query(blockers_sql, pid)) {
        parts.push_back(fmt::format(
            "process {} (user {}, application {}{})",
            row.text(0),
            printable(std::string(row.text(1))),
            printable(std::string(row.text(2))),
            row.text(3)
        ));
    }
    if (!parts.empty()) {
        const std::int64_t waiting = session.query(queue_sql, pid)[0].integer(0);
        parts.push_back(counted(waiting, "session is", "sessions are") + " waiting behind tapline");
    }
    return joined(parts, "; ");
}

BlockerWatch::BlockerWatch(pg::ConnectOptions connect, int pid)
    : connect_(std::move(connect)),
      pid_(pid),
      thread_([this](const std::stop_token& stop) { watch(stop); }) {}

void BlockerWatch::begin() {
    const std::lock_guard lock(mutex_);
    tried_since_ = std::chrono::steady_clock::now();
    seen_.clear();
}

void BlockerWatch::end() {
    const std::lock_guard lock(mutex_);
    tried_since_.reset();
}

std::string BlockerWatch::last_seen() {
    const std::lock_guard lock(mutex_);
    return seen_;
}

bool BlockerWatch::is_time() const {
    return tried_since_ && std::chrono::steady_clock::now() - *tried_since_ >= look_after;
}

void BlockerWatch::watch(const std::stop_token& stop) {
    std::optional<pg::Session> session;
    std::unique_lock lock(mutex_);
    while (!wake_.wait_for(lock, stop, look_pause, [&] { return stop.stop_requested(); })) {
        if (!is_time()) {
            continue;
        }
        const auto looked_at = tried_since_;
        lock.unlock();
        std::string found;
        try {
            if (!session) {
                session.emplace(connect_);
            }
            found = describe_blockers(*session, pid_);
        } catch (const Error& error) {
            // A thread of our own: nothing above it would catch. The wait itself is reported
            // anyway.
            found = fmt::format("unknown, because the lookup failed: {}", error.what());
            session.reset();
        }
        lock.lock();
        if (!found.empty() && looked_at == tried_since_) {
            seen_ = std::move(found);
        }
    }
}

BuildWatch::BuildWatch(pg::ConnectOptions connect, int pid, Reporter reporter)
    : connect_(std::move(connect)), pid_(pid), reporter_(std::move(reporter)) {
    if (!reporter_.is_silent()) {
        thread_ = std::jthread([this](const std::stop_token& stop) { watch(stop); });
    }
}

std::string BuildWatch::look(pg::Session& session) const {
    std::string text;
    const pg::Result build = session.query(build_sql, pid_);
    if (!build.empty()) {
        text = fmt::format("  {}", build[0].text(0));
        if (!build[0].is_null(1)) {
            text += fmt::format(", {} %", build[0].integer(1));
        }
    }
    const std::string blockers = describe_blockers(session, pid_);
    if (!blockers.empty()) {
        text += fmt::format("{} waits for {}", text.empty() ? " " : ";", blockers);
    }
    return text;
}

void BuildWatch::watch(const std::stop_token& stop) {
    std::optional<pg::Session> session;
    std::unique_lock lock(mutex_);
    while (!wake_.wait_for(lock, stop, build_pause, [&] { return stop.stop_requested(); })) {
        lock.unlock();
        try {
            if (!session) {
                session.emplace(connect_);
            }
            if (const std::string line = look(*session); !line.empty()) {
                reporter_.say(line);
            }
        } catch (const Error& error) {
            reporter_.say(fmt::format("  progress is unknown: {}", error.what()));
            session.reset();
        }
        lock.lock();
    }
}

}  // namespace tapline::revision
