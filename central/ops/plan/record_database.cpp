#include "central/ops/plan/record_database.hpp"

#include <cstdlib>

#include <sys/stat.h>

#include <fmt/format.h>

#include "central/ops/plan/record_setup.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace {

// The patterns repeat the table's checks, because these values become paths.
constexpr std::string_view record_index_sql = R"sql(
SELECT origin, change_id, encode(sha256(convert_to(line, 'UTF8')), 'hex') FROM public.event
WHERE origin ~ '^[0-9a-f]{12}$' AND change_id ~ '^c[0-9]{4,8}$'
ORDER BY max(substring(left(line, 250) FROM '"at":"([^"]*)"')) OVER (PARTITION BY origin) DESC NULLS LAST,
    origin, change_id, n
)sql";
// A line begins with its own hash at 10 and the previous line's at 84.
constexpr std::string_view append_line_sql = R"sql(
WITH added AS (
    INSERT INTO public.event (origin, change_id, n, line) SELECT $1::text, $2::text, $3::bigint, $4::text
    WHERE $3 = 1 OR EXISTS (SELECT FROM public.event
        WHERE (origin, change_id, n) = ($1, $2, $3 - 1) AND substr(line, 10, 64) = substr($4, 84, 64))
    ON CONFLICT DO NOTHING RETURNING 1)
SELECT EXISTS (SELECT FROM added)
    OR EXISTS (SELECT FROM public.event WHERE (origin, change_id, n, line) = ($1, $2, $3, $4))
)sql";
constexpr std::string_view append_file_sql = R"sql(
INSERT INTO public.file (origin, change_id, name, digest, content)
SELECT $1, $2, $3, encode(sha256(content), 'hex'), content FROM decode($4, 'hex') AS content ON CONFLICT DO NOTHING
)sql";
// A killed holder's backend is gone at once. A hung one, or one behind a pooler, has to expire.
constexpr std::string_view lease_is_held_sql = R"sql(
(token IS NOT NULL AND expires_at > clock_timestamp() AND (backend_pid IS NULL
    OR EXISTS (SELECT FROM pg_stat_activity a WHERE a.pid = backend_pid AND a.datname = current_database())))
)sql";
constexpr std::string_view acquire_lease_sql = R"sql(
UPDATE public.lease SET token = gen_random_uuid(), place = $1, backend_pid = $2,
    expires_at = clock_timestamp() + $3 * interval '1 ms', verb = $4, who = $5, since = $6, pid = $7, change_id = ''
RETURNING token
)sql";
// These two are single statements that wait for no standby, so they never keep the row locked.
constexpr std::string_view renew_lease_sql = R"sql(
UPDATE public.lease SET backend_pid = $2, expires_at = now() + $3 * interval '1 ms', change_id = $4
WHERE token = $1 RETURNING set_config('synchronous_commit', 'off', true)
)sql";
constexpr std::string_view release_lease_sql =
    "UPDATE public.lease SET token = NULL WHERE token = $1 "
    "RETURNING set_config('synchronous_commit', 'off', true)";

std::string begin_record_write_sql() {
    return fmt::format(
        "SET LOCAL synchronous_commit = on; SET LOCAL idle_in_transaction_session_timeout = {}; "
        "SET LOCAL lock_timeout = {}",
        lease_period().count(),
        2 * lease_period().count()
    );
}

/// Identifies the directory's flock among all machines. Returns nullopt if that isn't possible.
std::optional<std::string> place_of_lock(const std::filesystem::path& directory) {
    const auto boot = read_file_head("/proc/sys/kernel/random/boot_id", 36);

    struct stat file {};

    if (!boot || ::stat((directory / "lock").c_str(), &file) != 0) {
        return std::nullopt;
    }
    return fmt::format("{}:{}:{}", *boot, file.st_dev, file.st_ino);
}

std::string hex_encoded(const std::string& bytes) {
    constexpr std::string_view digits = "0123456789abcdef";
    std::string hex;
    for (const char byte : bytes) {
        hex += digits[static_cast<unsigned char>(byte) / 16U];
        hex += digits[static_cast<unsigned char>(byte) % 16U];
    }
    return hex;
}

}  // namespace

std::chrono::milliseconds lease_period() {
    const char* shorter = test_setting("LEASE_MS");
    return std::chrono::milliseconds(shorter == nullptr ? 30'000 : std::atoi(shorter));
}

RecordDatabase::RecordDatabase(pg::Session& live, const pg::ConnectOptions& connect, bool create)
    : connect_(connect),
      database_(live.run("SELECT current_database()")[0].text(0)),
      session_(open_record_database(live, connect, create)) {}

void RecordDatabase::reconnect() {
    session_ = connect_to_records(connect_, database_);
}

std::vector<SharedOrigin> RecordDatabase::origins() {
    std::vector<SharedOrigin> all;
    for (const pg::Row row : session_.run(record_index_sql)) {
        if (all.empty() || all.back().name != row.text(0)) {
            all.push_back({std::string(row.text(0))});
        }
        all.back().changes[std::string(row.text(1))].emplace_back(row.text(2));
    }
    return all;
}

std::string RecordDatabase::read_events(const std::string& origin, const std::string& id) {
    constexpr std::string_view sql =
        "SELECT string_agg(line || chr(10), '' ORDER BY n) FROM public.event "
        "WHERE origin = $1 AND change_id = $2";
    return session_.text(sql, origin, id);
}

std::string RecordDatabase::read_file(
    const std::string& origin, const std::string& id, const std::string& digest
) {
    constexpr std::string_view sql =
        "SELECT content FROM public.file WHERE (origin, change_id, digest) = ($1, $2, $3) LIMIT 1";
    const pg::Result found = session_.query(sql, origin, id, digest);
    return found.empty() ? std::string() : found[0].bytes(0);
}

/// The row lock keeps the lease where it is until the transaction ends.
bool RecordDatabase::lock_for_writing() {
    const pg::Result lease = session_.run("SELECT token FROM public.lease FOR UPDATE");
    if (token_) {
        return !lease.empty() && lease[0].text(0) == *token_;
    }
    return session_.run(fmt::format("SELECT FROM public.lease WHERE {}", lease_is_held_sql))
        .empty();
}

bool RecordDatabase::append(const std::string& origin, const RecordLines& record) {
    pg::Transaction transaction(session_, begin_record_write_sql());
    if (!lock_for_writing()) {
        return false;
    }
    std::int64_t number = record.first;
    for (const std::string& line : record.lines) {
        if (!session_.boolean(append_line_sql, origin, record.id, number++, line)) {
            return false;
        }
    }
    for (const auto& [name, text] : record.files) {
        session_.query(append_file_sql, origin, record.id, name, hex_encoded(text));
    }
    transaction.commit();
    return true;
}

void RecordDatabase::remove(const std::string& origin, const std::string& id) {
    pg::Transaction transaction(session_, begin_record_write_sql());
    if (lock_for_writing()) {
        session_.query("DELETE FROM public.event WHERE origin = $1 AND change_id = $2", origin, id);
        session_.query("DELETE FROM public.file WHERE origin = $1 AND change_id = $2", origin, id);
        transaction.commit();
    }
}

std::optional<Holder> RecordDatabase::holder(const std::filesystem::path& directory) {
    const pg::Result found = session_.query(
        fmt::format(
            "SELECT verb, who, since, pid, change_id FROM public.lease "
            "WHERE {} AND (place = $1) IS NOT TRUE",
            lease_is_held_sql
        ),
        place_of_lock(directory)
    );
    if (found.empty()) {
        return std::nullopt;
    }
    const auto text = [&](int column) { return std::string(found[0].text(column)); };
    return Holder{text(0), text(1), text(2), found[0].integer(3), text(4)};
}

std::optional<int> RecordDatabase::own_backend() const {
    return session_.is_pooled() ? std::nullopt : std::optional(session_.backend_pid());
}

bool RecordDatabase::acquire(const std::filesystem::path& directory, const Holder& me) {
    pg::Transaction transaction(session_, begin_record_write_sql());
    session_.run("SELECT FROM public.lease FOR UPDATE");
    if (holder(directory)) {
        return false;
    }
    const pg::Result taken = session_.query(
        acquire_lease_sql,
        place_of_lock(directory),
        own_backend(),
        std::int64_t{lease_period().count()},
        me.verb,
        me.who,
        me.since,
        me.pid
    );
    transaction.commit();
    token_ = taken[0].text(0);
    return true;
}

bool RecordDatabase::renew(const std::string& change_id) {
    const std::int64_t period_ms = lease_period().count();
    return !session_.query(renew_lease_sql, token_, own_backend(), period_ms, change_id).empty();
}

void RecordDatabase::release() {
    session_.query(release_lease_sql, token_);
}

}  // namespace tapline::change
