#include "central/ingest/fleet/heartbeat_store.hpp"

#include <fmt/format.h>

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/fleet/compat.hpp"
#include "central/ingest/fleet/cursor_reply.hpp"
#include "central/ingest/fleet/devices/admission.hpp"
#include "common/log.hpp"

namespace tapline::fleet {

namespace {

// Whatever a new rule of the hello reads must be added here, or heartbeats will miss its changes.
// The last subquery doesn't depend on the journal, so it runs once for a group.
constexpr std::string_view hello_inputs_sql = R"sql(
SELECT hashtextextended(ROW(
    c.name, c.status, j.fingerprint, j.revision, j.oldest_unacked_revision, j.last_release, j.contested_at,
    (SELECT ROW(attempt, attempt_state) FROM tapline.journal_report WHERE journal_id = j.journal_id AND epoch = said.epoch),
    ARRAY(SELECT tap_id FROM tapline.controller_tap WHERE controller = c.name ORDER BY 1))::text,
    (SELECT hashtextextended(ROW(
        ARRAY(SELECT w FROM tapline.wire_window w),
        ARRAY(SELECT revision FROM tapline.journal_revision ORDER BY 1),
        ARRAY(SELECT revision FROM tapline.journal_minimum ORDER BY 1),
        ARRAY(SELECT revision FROM tapline.user_journal_minimum ORDER BY 1),
        ARRAY(SELECT ROW(rollout_id, xmin) FROM tapline.rollout WHERE ended_at IS NULL),
        (SELECT ROW(revision, xmin) FROM tapline.user_revision ORDER BY ordinal DESC LIMIT 1),
        (SELECT ROW(log_id, outcome) FROM tapline.revision_log ORDER BY log_id DESC LIMIT 1),
        (SELECT value FROM tapline.setting WHERE key = 'announced_address'),
        tapline.app_heads())::text, 0))) AS digest, j.reported_at, j.controller, said.*
FROM said JOIN tapline.journal j ON j.journal_id = said.journal_id JOIN tapline.controller c ON c.name = j.controller
)sql";

// No other device or boot may have shown a journal since this one did. A locked row is skipped,
// because these locks aren't taken in the order of the full hello.
constexpr std::string_view heartbeat_update_sql = R"sql(
WITH said (n, journal_id, epoch, last_digest, last_reported_at, fingerprint, boot_id, utc_ms, acked, max_seq, depth,
    free_bytes) AS (
    SELECT * FROM unnest($1::int[], $2::uuid[], $3::bigint[], $4::bigint[], $5::timestamptz[], $6::text[], $7::text[],
        $8::bigint[], $9::bigint[], $10::bigint[], $11::bigint[], $12::bigint[])
), known AS MATERIALIZED ({} FOR NO KEY UPDATE OF j, c SKIP LOCKED
), unchanged AS (
    SELECT k.*, s.side_id FROM known k, LATERAL (
        SELECT s.side_id, s.fingerprint, s.boot_id, s.epoch FROM tapline.journal_side s
        WHERE s.journal_id = k.journal_id AND s.controller = k.controller ORDER BY s.last_seen DESC LIMIT 1) s
    WHERE k.digest = k.last_digest AND k.reported_at = k.last_reported_at
    AND (s.fingerprint, s.boot_id, s.epoch) = (k.fingerprint, k.boot_id, k.epoch)
    AND (SELECT closed_at IS NULL FROM tapline.cursor WHERE journal_id = k.journal_id AND epoch = k.epoch)
), controller AS (
    UPDATE tapline.controller c SET last_seen = now(), clock_offset_ms = u.utc_ms - (extract(epoch FROM now()) * 1000)::bigint
    FROM unchanged u WHERE c.name = u.controller
), side AS (
    UPDATE tapline.journal_side s SET last_seen = statement_timestamp(), acked = u.acked, max_seq = u.max_seq, depth = u.depth
    FROM unchanged u WHERE s.side_id = u.side_id
), report AS (
    UPDATE tapline.journal_report r SET reported_at = now()
    FROM unchanged u WHERE r.journal_id = u.journal_id AND r.epoch = u.epoch
)
UPDATE tapline.journal j SET reported_at = now(), max_seq = u.max_seq, depth = u.depth, free_bytes = u.free_bytes, hellos = j.hellos + 1
FROM unchanged u WHERE j.journal_id = u.journal_id AND j.hellos IS NOT NULL RETURNING u.n, j.reported_at, j.hellos
)sql";

/// Shorter than PostgreSQL's deadlock_timeout, so that a group gives way to an operator's command.
constexpr std::chrono::milliseconds heartbeat_lock_timeout{100};

// The commit waits for the disk, because a device that is told a lost count would open a gap.
// As in settling, the plans are reused until the next ANALYZE, so they must prefer indexes.
constexpr pg::Statement heartbeat_settings{"heartbeat_settings", R"sql(
SELECT set_config('synchronous_commit', 'on', true), set_config('lock_timeout', $1::text, true),
    set_config('statement_timeout', $2::text, true), set_config('plan_cache_mode', 'force_generic_plan', true),
    set_config('enable_seqscan', 'off', true), set_config('enable_hashjoin', 'off', true),
    set_config('enable_mergejoin', 'off', true), set_config('enable_material', 'off', true), set_config('jit', 'off', true)
)sql"};

/// The parameters of heartbeat_update_sql.
struct HeartbeatColumns {
    pg::ArrayBuilder indexes, journal_ids, epochs, digests, reported_at, fingerprints, boot_ids;
    pg::ArrayBuilder utc_ms, acked, max_seqs, depths, free_bytes;

    void add(std::size_t index, const wire::Hello& hello, const HelloState& state) {
        indexes.integer(static_cast<std::int64_t>(index));
        journal_ids.text(hello.journal_id);
        epochs.integer(hello.epoch);
        digests.integer(state.digest);
        reported_at.text(state.reported_at);
        fingerprints.text(printable(hello.fingerprint));
        boot_ids.text(printable(hello.clock.boot_id));
        utc_ms.integer(hello.clock.utc_ms);
        acked.integer(hello.acked_through);
        max_seqs.integer(hello.max_seq);
        depths.integer(hello.depth);
        free_bytes.integer(hello.free_bytes);
    }

    pg::Result update(pg::Session& session) {
        static const std::string sql = fmt::format(heartbeat_update_sql, hello_inputs_sql);
        return session.exec(
            {"heartbeat_update", sql},
            indexes,
            journal_ids,
            epochs,
            digests,
            reported_at,
            fingerprints,
            boot_ids,
            utc_ms,
            acked,
            max_seqs,
            depths,
            free_bytes
        );
    }
};

bool agrees_on_cursor(const wire::Hello& hello, const wire::Outcome<wire::HelloReply>& reply) {
    return reply && reply->cursor == hello.acked_through && hello.acked_before <= reply->cursor;
}

}  // namespace

HelloState read_hello_state(pg::Session& session, const wire::Hello& hello) {
    static const std::string sql = fmt::format(
        "WITH said (journal_id, epoch) AS (SELECT $1::uuid, $2::bigint) {}", hello_inputs_sql
    );
    const pg::Result found = session.exec({"hello_state", sql}, hello.journal_id, hello.epoch);
    return {found[0].integer(0), std::string(found[0].text(1))};
}

void store_heartbeats(pg::Session& session, std::vector<Heartbeat>& heartbeats) {
    pg::Transaction transaction(session, pg::QueuedBegin{});
    pg::enqueue(
        session, heartbeat_settings, heartbeat_lock_timeout.count(), hello_statement_timeout.count()
    );
    if (!share_contract_lock(session)) {
        return;
    }
    std::vector<const HelloRequest*> requests;
    std::vector<pg::Pending> standings;
    for (const Heartbeat& heartbeat : heartbeats) {
        const auto& caller = heartbeat.request->caller;
        requests.push_back(heartbeat.request);
        standings.push_back(caller ? queue_standing(session, *caller) : pg::Pending());
    }
    std::vector<wire::Outcome<wire::HelloReply>> outcomes = replies_from_cursors(session, requests);
    HeartbeatColumns columns;
    for (std::size_t i = 0; i < requests.size(); ++i) {
        const wire::Hello& hello = requests[i]->hello;
        const bool admitted = !requests[i]->caller || is_enrolled(standings[i].get());
        if (admitted && has_usable_clock(hello) && agrees_on_cursor(hello, outcomes[i])) {
            columns.add(i, hello, heartbeats[i].state);
        }
    }
    const pg::Result updated = columns.update(session);
    transaction.commit();
    for (const pg::Row row : updated) {
        const auto index = static_cast<std::size_t>(row.integer(0));
        heartbeats[index].state.reported_at = row.text(1);
        outcomes[index].value().hello_number = row.integer(2);
        heartbeats[index].reply = std::move(outcomes[index]).value();
    }
}

}  // namespace tapline::fleet
