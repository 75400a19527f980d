#include "central/ingest/fleet/cursor_reply.hpp"

#include <algorithm>
#include <expected>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/system/clock.hpp"
#include "common/wire/make_problem.hpp"

namespace tapline::fleet {

namespace {

// It returns one row for each asked journal. PostgreSQL plans release_wait_s() at each call, so it
// is called only soon after a hold. reltuples is unknown before the first ANALYZE, which fifty
// journals bring about.
constexpr std::string_view cursor_reply_sql = R"sql(
SELECT c.cursor, c.hash, c.prunable_through,
    (SELECT v.version_num FROM tapline.alembic_version v ORDER BY v.version_num LIMIT 1),
    (SELECT tapline.hold_reason()),
    CASE WHEN EXISTS (SELECT FROM tapline.hold h WHERE least(h.closed_at, h.ends_at) > now() - make_interval(secs => h.spread_s))
        THEN tapline.release_wait_s(c.journal_id) END,
    (SELECT CASE WHEN t.reltuples < 0 THEN (SELECT count(*) FROM tapline.journal) ELSE t.reltuples::bigint END
        FROM pg_class t WHERE t.oid = 'tapline.journal'::regclass),
    w.pours, w.code
FROM {} asked (journal_id, epoch, n)
LEFT JOIN tapline.cursor c ON c.journal_id = asked.journal_id AND c.epoch = asked.epoch
CROSS JOIN LATERAL (
    SELECT count(*) AS pours, coalesce((array_agg(q.code ORDER BY q.epoch DESC, q.seq DESC))[1], '') AS code
    FROM (SELECT code, epoch, seq FROM tapline.quarantine WHERE journal_id = asked.journal_id AND state = 'waiting'
        ORDER BY epoch DESC, seq DESC LIMIT 10000) q) w
ORDER BY asked.n
)sql";

wire::Problem unknown_epoch(const wire::Hello& hello) {
    const auto detail = fmt::format("journal {}, epoch {}", hello.journal_id, hello.epoch);
    return wire::make_problem(
        409, "unknown_epoch", "Central never granted this epoch", "fork", detail
    );
}

bool forked(const wire::Hello& hello, const wire::HelloReply& reply) {
    const bool same_place = hello.acked_through == reply.cursor;
    return hello.max_seq < reply.cursor || (same_place && hello.acked_hash != reply.hash_at_cursor);
}

/// Over how long so many journals come back: as they are let in.
std::int64_t return_s(std::int64_t journals, std::int64_t journals_per_s) {
    constexpr std::int64_t unlimited_per_s = 50;
    constexpr std::int64_t longest_s = 120;
    return std::min(journals / (journals_per_s > 0 ? journals_per_s : unlimited_per_s), longest_s);
}

wire::Outcome<wire::HelloReply> decode_cursor_reply(
    const pg::Row& row, const wire::Hello& hello, std::int64_t journals_per_s
) {
    if (row.is_null(0)) {
        return std::unexpected(unknown_epoch(hello));
    }
    wire::HelloReply reply;
    pg::Bytes hash;
    std::optional<std::string> hold_reason;
    std::optional<std::int64_t> release_wait_s;
    std::int64_t journals = 0;
    pg::decode_into(
        row,
        reply.cursor,
        hash,
        reply.prunable_through,
        reply.central_revision,
        hold_reason,
        release_wait_s,
        journals,
        reply.quarantine_waiting,
        reply.quarantine_code
    );
    reply.hash_at_cursor = settle::stored_hash(hash.value);
    if (hold_reason) {
        reply.directives.hold = true;
        reply.directives.hold_reason = *hold_reason;
    } else if (const std::int64_t wait_s = release_wait_s.value_or(0); wait_s > 0) {
        // The backlog of a hold comes back in waves; a beginning is asked for when its turn comes.
        reply.directives.hold = true;
        reply.directives.hold_reason =
            fmt::format("the hold is over; this device may resume in {} s", wait_s);
        reply.directives.heartbeat_s = std::min(reply.directives.heartbeat_s, wait_s);
    }
    reply.directives.return_s = return_s(journals, journals_per_s);
    if (forked(hello, reply)) {
        return std::unexpected(settle::problems::fork(reply.cursor));
    }
    const SystemClock clock;
    reply.server_utc_ms = clock.now_utc().time_since_epoch().count();
    return reply;
}

}  // namespace

wire::Outcome<wire::HelloReply> reply_from_cursor(
    pg::Session& session, const wire::Hello& hello, std::int64_t journals_per_s
) {
    static const std::string sql =
        fmt::format(cursor_reply_sql, "(SELECT $1::uuid, $2::bigint, 1)");
    const pg::Result found = session.exec({"hello_cursor", sql}, hello.journal_id, hello.epoch);
    return decode_cursor_reply(found[0], hello, journals_per_s);
}

std::vector<wire::Outcome<wire::HelloReply>> replies_from_cursors(
    pg::Session& session, const std::vector<const HelloRequest*>& requests
) {
    static const std::string sql =
        fmt::format(cursor_reply_sql, "unnest($1::uuid[], $2::bigint[]) WITH ORDINALITY");
    pg::ArrayBuilder journal_ids;
    pg::ArrayBuilder epochs;
    for (const HelloRequest* request : requests) {
        journal_ids.text(request->hello.journal_id);
        epochs.integer(request->hello.epoch);
    }
    std::vector<wire::Outcome<wire::HelloReply>> outcomes;
    for (const pg::Row row : session.exec({"heartbeat_cursors", sql}, journal_ids, epochs)) {
        const HelloRequest& request = *requests.at(outcomes.size());
        outcomes.push_back(decode_cursor_reply(row, request.hello, request.journals_per_s));
    }
    return outcomes;
}

}  // namespace tapline::fleet
