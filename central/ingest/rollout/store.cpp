#include "central/ingest/rollout/store.hpp"

#include <set>
#include <utility>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "common/strings.hpp"

namespace tapline::rollout {

namespace {

constexpr std::int64_t rollout_lock_key = 0x7461'706c'0000'0003;

constexpr pg::Statement select_chain{"rollout_chain", R"sql(
SELECT u.revision, u.digest, u.chain_digest, u.irreversible, u.requires_central,
    ((SELECT tapline.app_heads()) <@ u.earlier_heads) IS NOT TRUE,
    u.revision IN (SELECT m.revision FROM tapline.user_journal_minimum m),
    btrim(substring(left(u.body, 200) FROM '^\W?--([^\r\n]*)[\r\n]+--\s*Revision ID:'))
FROM tapline.user_revision u ORDER BY u.ordinal
)sql"};

constexpr pg::Statement select_rollouts{"rollout_in_force", R"sql(
SELECT rollout_id, target, is_rollback, all_devices, array_to_string(devices, E'\n'), array_to_string(skipped, E'\n'),
    when_closed, successes, started_by, to_char(started_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    to_char(paused_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    CASE WHEN failed_device IS NULL THEN coalesce(paused_by, 'central') END, pause_reason, failed_device
FROM tapline.rollout WHERE ended_at IS NULL ORDER BY rollout_id DESC
)sql"};

// A journal that goes on in two copies has two current reports. A report is outdated once its epoch
// is closed, or its device has been granted the next one.
constexpr std::string_view current_journals_sql = R"sql(
FROM tapline.controller c
LEFT JOIN tapline.journal j ON j.controller = c.name AND j.reported_at > coalesce(j.retired_at, '-infinity')
LEFT JOIN tapline.journal_report r ON r.journal_id = j.journal_id
    AND NOT EXISTS (SELECT FROM tapline.cursor k
        WHERE k.journal_id = r.journal_id AND k.epoch = r.epoch AND k.closed_at IS NOT NULL)
    AND NOT EXISTS (SELECT FROM tapline.epoch_grant g
        WHERE g.journal_id = r.journal_id AND r.epoch IN (g.from_epoch, g.parent_epoch) AND g.taken_at > r.reported_at)
WHERE (c.status = 'enrolled' OR c.status = 'loopback' AND j.journal_id IS NOT NULL)
)sql";

// Three minutes are three of the longest heartbeats.
constexpr std::string_view journal_columns_sql = R"sql(
SELECT c.name, c.bar, j.journal_id,
    to_char(coalesce(r.reported_at, j.reported_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    (coalesce(r.reported_at, j.reported_at) > now() - interval '3 minutes') IS TRUE,
    CASE WHEN EXISTS (SELECT FROM tapline.rollout o WHERE o.ended_at IS NULL AND o.when_closed)
        THEN tapline.bar_is_open(c.bar, now()) END,
    r.supported IS TRUE, r.accepts_remote IS NOT FALSE, r.head, r.chain_digest,
    coalesce(r.attempt, 0), coalesce(r.attempt_rollout, 0), r.attempt_target, r.attempt_is_downgrade IS TRUE,
    r.attempt_state, r.attempt_code, r.attempt_message,
    (r.attempt_changed_at < (SELECT max(o.resumed_at) FROM tapline.rollout o)) IS TRUE, @replaced(j)
)sql";

constexpr std::string_view migrating_filter_sql = R"sql(
AND r.attempt_state = 'running' AND r.attempt_rollout = $1 AND NOT @replaced(j)
AND c.name NOT IN (SELECT unnest(o.skipped) FROM tapline.rollout o WHERE o.rollout_id = $1)
)sql";

constexpr std::string_view events_sql = R"sql(
SELECT to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), e.action, e.revision, e.who, e.role, e.detail
FROM (SELECT at, action, revision, who, role, detail FROM tapline.rollout_event ORDER BY at DESC LIMIT $1) e
ORDER BY e.at
)sql";

/// Device names are printable, so none contains a line break.
std::set<std::string> split_names(std::string_view lines) {
    if (lines.empty()) {
        return {};
    }
    const auto names = split_at(lines, '\n');
    return {names.begin(), names.end()};
}

Rollout decode_rollout(const pg::Row& row) {
    Rollout rollout;
    std::string_view devices;
    std::string_view skipped;
    Pause pause;
    pg::decode_into(
        row,
        rollout.id,
        rollout.target,
        rollout.is_rollback,
        rollout.all_devices,
        devices,
        skipped,
        rollout.when_closed,
        rollout.successes,
        rollout.started_by,
        rollout.started_at,
        pause
    );
    rollout.devices = split_names(devices);
    rollout.skipped = split_names(skipped);
    if (!pause.at.empty()) {
        rollout.pause = std::move(pause);
    }
    return rollout;
}

JournalState decode_journal(const pg::Row& row) {
    JournalState journal;
    Attempt& attempt = journal.attempt;
    std::string_view state;
    pg::decode_into(
        row,
        journal.device,
        journal.bar,
        journal.journal_id,
        journal.last_seen,
        journal.online,
        journal.bar_open,
        journal.has_report,
        journal.accepts_remote,
        journal.head,
        journal.chain_digest,
        attempt.id,
        attempt.rollout_id,
        attempt.target,
        attempt.is_downgrade,
        state,
        attempt.code,
        attempt.message,
        attempt.resumed_since,
        journal.is_replaced
    );
    attempt.state = wire::parse_attempt_state(state);
    return journal;
}

}  // namespace

void lock_rollouts(pg::Session& session) {
    session.query("SELECT pg_advisory_xact_lock($1::bigint)", rollout_lock_key);
}

Plan read_plan(pg::Session& session) {
    Plan plan{pg::decode_all<PublishedRevision>(session.exec(select_chain)), {}};
    for (const pg::Row row : session.exec(select_rollouts)) {
        plan.rollouts.push_back(decode_rollout(row));
    }
    return plan;
}

std::vector<JournalState> read_journals(pg::Session& session) {
    const std::string sql = fmt::format(
        "{}{}ORDER BY c.name, j.journal_id, r.epoch", journal_columns_sql, current_journals_sql
    );
    std::vector<JournalState> journals;
    for (const pg::Row row : session.query(compat::fleet_sql(sql))) {
        journals.push_back(decode_journal(row));
    }
    return journals;
}

std::optional<JournalState> read_journal(
    pg::Session& session, const std::string& journal_id, std::int64_t epoch
) {
    static const std::string sql = compat::fleet_sql(fmt::format(
        "{}{}AND r.journal_id = $1 AND r.epoch = $2", journal_columns_sql, current_journals_sql
    ));
    const pg::Result rows = session.exec({"rollout_journal", sql}, journal_id, epoch);
    return rows.empty() ? std::nullopt : std::optional(decode_journal(rows[0]));
}

std::int64_t count_migrating(pg::Session& session, std::int64_t rollout_id) {
    static const std::string sql = compat::fleet_sql(
        fmt::format("SELECT count(*){}{}", current_journals_sql, migrating_filter_sql)
    );
    return session.exec({"rollout_migrating", sql}, rollout_id)[0].integer(0);
}

std::optional<std::string> read_published_file(
    pg::Session& session, const std::string& revision_id
) {
    const pg::Result rows =
        session.query("SELECT body FROM tapline.user_revision WHERE revision = $1", revision_id);
    return rows.empty() ? std::nullopt : rows[0].optional_text(0);
}

void log_event(
    pg::Session& session,
    std::string_view action,
    std::string_view revision_id,
    std::string_view who,
    std::string_view detail
) {
    session.query(
        "INSERT INTO tapline.rollout_event (action, revision, who, detail) VALUES ($1, $2, $3, $4)",
        action,
        display_name(revision_id),
        who,
        detail
    );
}

std::vector<Event> read_events(pg::Session& session, std::int64_t limit) {
    return pg::decode_all<Event>(session.query(events_sql, limit));
}

}  // namespace tapline::rollout
