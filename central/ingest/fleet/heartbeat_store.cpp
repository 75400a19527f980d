#include "central/ingest/fleet/heartbeat_store.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/pipeline.hpp"
#include "central/ingest/fleet/compat.hpp"
#include "central/ingest/fleet/hello.hpp"

namespace tapline::fleet {

namespace {

// Whatever a new rule of the hello reads must be added here, or heartbeats will miss its changes.
// $1 journal, $2 epoch
constexpr std::string_view hello_inputs_sql = R"sql(
SELECT hashtextextended(ROW(
    c.name, c.status, j.fingerprint, j.revision, j.oldest_unacked_revision, j.last_release, j.contested_at,
    (SELECT ROW(attempt, attempt_state) FROM tapline.journal_report WHERE journal_id = j.journal_id AND epoch = $2::bigint),
    ARRAY(SELECT tap_id FROM tapline.controller_tap WHERE controller = c.name ORDER BY 1),
    ARRAY(SELECT w FROM tapline.wire_window w),
    ARRAY(SELECT revision FROM tapline.journal_revision),
    ARRAY(SELECT revision FROM tapline.journal_minimum),
    ARRAY(SELECT revision FROM tapline.user_journal_minimum),
    ARRAY(SELECT ROW(rollout_id, xmin) FROM tapline.rollout WHERE ended_at IS NULL),
    (SELECT ROW(revision, xmin) FROM tapline.user_revision ORDER BY ordinal DESC LIMIT 1),
    (SELECT ROW(log_id, outcome) FROM tapline.revision_log ORDER BY log_id DESC LIMIT 1),
    (SELECT value FROM tapline.setting WHERE key = 'announced_address'),
    tapline.app_heads())::text, 0) AS digest, j.reported_at, j.controller
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller WHERE j.journal_id = $1::uuid
)sql";

// $3 and $4 are the HelloState. No other device or boot may have shown this journal since this one
// did. A locked row is skipped, because these locks aren't taken in the order of the full hello.
constexpr std::string_view heartbeat_update_sql = R"sql(
WITH known AS ({} FOR NO KEY UPDATE OF j, c SKIP LOCKED
), unchanged AS (
    SELECT k.controller, s.side_id FROM known k, LATERAL (
        SELECT s.side_id, s.fingerprint, s.boot_id, s.epoch FROM tapline.journal_side s
        WHERE s.journal_id = $1 AND s.controller = k.controller ORDER BY s.last_seen DESC LIMIT 1) s
    WHERE k.digest = $3::bigint AND k.reported_at = $4::timestamptz
    AND (s.fingerprint, s.boot_id, s.epoch) = ($5::text, $6::text, $2)
), controller AS (
    UPDATE tapline.controller SET last_seen = now(),
        clock_offset_ms = $7::bigint - (extract(epoch FROM now()) * 1000)::bigint
    WHERE name = (SELECT controller FROM unchanged)
), side AS (
    UPDATE tapline.journal_side SET last_seen = statement_timestamp(), acked = $8::bigint, max_seq = $9::bigint,
        depth = $10::bigint
    WHERE side_id = (SELECT side_id FROM unchanged)
), report AS (
    UPDATE tapline.journal_report SET reported_at = now()
    WHERE journal_id = $1 AND epoch = $2 AND EXISTS (SELECT FROM unchanged)
)
UPDATE tapline.journal SET reported_at = now(), max_seq = $9, depth = $10, free_bytes = $11::bigint
WHERE journal_id = $1 AND EXISTS (SELECT FROM unchanged)
AND EXISTS (SELECT FROM tapline.cursor WHERE journal_id = $1 AND epoch = $2 AND closed_at IS NULL)
RETURNING reported_at
)sql";

// The device already knows the cursor that it is told, so the commit needn't wait for the disk.
constexpr pg::Statement heartbeat_settings{"heartbeat_settings", R"sql(
SELECT set_config('synchronous_commit', 'off', true), set_config('lock_timeout', $1::text, true),
    set_config('statement_timeout', $2::text, true)
)sql"};

}  // namespace

HelloState read_hello_state(pg::Session& session, const wire::Hello& hello) {
    const pg::Result found =
        session.exec({"hello_state", hello_inputs_sql}, hello.journal_id, hello.epoch);
    return {found[0].integer(0), std::string(found[0].text(1))};
}

std::optional<wire::HelloReply> store_heartbeat(
    pg::Session& session, const wire::Hello& hello, std::int64_t journals_per_s, HelloState& state
) {
    static const std::string update_sql = fmt::format(heartbeat_update_sql, hello_inputs_sql);
    if (!has_usable_clock(hello)) {
        return std::nullopt;
    }
    pg::Transaction transaction(session, pg::QueuedBegin{});
    pg::enqueue(
        session, heartbeat_settings, hello_lock_timeout.count(), hello_statement_timeout.count()
    );
    if (!share_contract_lock(session)) {
        return std::nullopt;
    }
    const pg::Pending update = pg::enqueue(
        session,
        {"heartbeat_update", update_sql},
        hello.journal_id,
        hello.epoch,
        state.digest,
        state.reported_at,
        hello.fingerprint,
        hello.clock.boot_id,
        hello.clock.utc_ms,
        hello.acked_through,
        hello.max_seq,
        hello.depth,
        hello.free_bytes
    );
    HelloOutcome outcome = reply_from_cursor(session, hello, journals_per_s);
    auto* reply = std::get_if<wire::HelloReply>(&outcome);
    const pg::Result updated = update.get();
    if (updated.empty() || reply == nullptr || reply->cursor != hello.acked_through ||
        hello.acked_before > reply->cursor) {
        return std::nullopt;
    }
    transaction.commit();
    state.reported_at = updated[0].text(0);
    return std::move(*reply);
}

}  // namespace tapline::fleet
