#include "central/db/access/audit_log.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "common/log.hpp"

namespace tapline::access {

namespace {

constexpr std::string_view record_sql = R"sql(
INSERT INTO tapline.page_event (who, address, action, detail, outcome) VALUES ($1, $2, $3, $4, $5) RETURNING event_id
)sql";
constexpr std::string_view outcome_sql =
    "UPDATE tapline.page_event SET outcome = $2 WHERE event_id = $1";

struct DecisionHistory {
    const char* sql;  ///< at, who, action, subject, reason
    const char* outcome = "done";
};

// A void or an amendment also marks its pour as seen, which isn't a decision of its own. The
// marks of one command share their transaction.
constexpr DecisionHistory decision_histories[] = {
    {R"sql(
SELECT created_at, who, CASE kind WHEN 'void' THEN '/charge/void' ELSE '/charge/amend' END,
    'id: ' || concat_ws('.', journal_id, epoch, seq), reason FROM tapline.correction)sql"},
    {R"sql(
SELECT decided_at, who, '/quarantine/' || replace(action, '_', '-'), 'id: ' || quarantine_id, reason
FROM tapline.quarantine_decision WHERE outcome <> 'waiting')sql"},
    // Naming a lost guest or keg changes also those of its pours that go on waiting.
    {R"sql(
SELECT decided_at, who, '/quarantine/resolve', 'id: ' || quarantine_id, reason
FROM tapline.quarantine_decision WHERE outcome = 'waiting' AND action = 'resolve')sql",
     "still_waiting"},
    {R"sql(
SELECT max(seen_at), who, CASE count(DISTINCT pour) WHEN 1 THEN '/charge/seen' ELSE '/pours/seen' END,
    CASE count(DISTINCT pour) WHEN 1 THEN 'id: ' || min(pour) END, NULL
FROM tapline.flag_seen s, concat_ws('.', journal_id, epoch, seq) AS pour
WHERE NOT EXISTS (SELECT FROM tapline.correction k WHERE (k.journal_id, k.epoch, k.seq, k.who) = (s.journal_id, s.epoch, s.seq, s.who)
    AND s.seen_at BETWEEN k.created_at AND k.created_at + interval '1 minute')
GROUP BY who, s.xmin::text, date_trunc('minute', seen_at))sql"},
    {R"sql(
SELECT seen_at, seen_by, '/gap/seen', 'id: ' || gap_id, NULL FROM tapline.gap WHERE seen_at IS NOT NULL)sql"},
    {R"sql(
SELECT e.at, e.who, a.action, 'name: ' || e.controller || CASE WHEN a.label <> '' THEN '; ' || a.label || ': ' || e.detail ELSE '' END, NULL
FROM tapline.controller_event e JOIN (VALUES
    ('invited', '/enrol', ''), ('approved', '/device/approve', ''), ('revoked', '/device/revoke', 'reason'),
    ('bar', '/device/move', 'bar'), ('taps', 'devices taps', 'taps'), ('retired', 'devices retire', 'reason'),
    ('clock_seen', '/device/clock-seen', ''), ('journal_moved', 'devices move', 'journal'), ('fork_decided', 'devices forks', 'decision')
) AS a (event, action, label) ON a.event = e.action)sql"},
    {R"sql(
SELECT e.at, e.who, a.action, CASE WHEN e.action <> 'paused' THEN concat_ws('; ', nullif(e.detail, ''), 'revision: ' || e.revision) END,
    CASE WHEN e.action = 'paused' THEN e.detail END
FROM tapline.rollout_event e JOIN (VALUES
    ('paused', '/rollout/pause'), ('resumed', '/rollout/resume'), ('started', 'rollout start'),
    ('extended', 'rollout extend'), ('rollback', 'rollout rollback')
) AS a (event, action) ON a.event = e.action)sql"},
};

// The page's own decisions are among its requests already, and the others there are central's.
constexpr std::string_view command_decisions_sql = R"sql(
UNION ALL SELECT who, '', action, concat_ws('; ', subject, 'reason: ' || nullif(reason, '')), '{}', at
FROM ({}) AS d (at, who, action, subject, reason) WHERE who NOT LIKE '%@page' AND who NOT IN ('central', 'tapline')
)sql";

// The downgrade of t0009_page refuses while any entry has a `who`, and a command must not block the
// undo of its own change. So its person stands in the address, after this prefix.
constexpr std::string_view command_prefix = "terminal:";

// A restore or a rebuild may have replaced the table, and given the id to another entry.
constexpr std::string_view finish_command_sql = R"sql(
UPDATE tapline.page_event SET outcome = $3, detail = concat_ws('; ', nullif($4, ''), nullif(detail, ''))
WHERE event_id = $1 AND action = $2 AND outcome = 'begun'
)sql";

// {0} the entries from histories, {1} the person, {2} the amount; $4 the prefix
constexpr std::string_view audit_entries_sql = R"sql(
SELECT who, address, action, detail, outcome, row_number() OVER (), to_char(at, 'YYYY-MM-DD"T"HH24:MI:SSTZH:TZM'), {1}, {2}, '' FROM (
    SELECT CASE WHEN starts_with(address, $4) THEN substr(address, length($4) + 1) ELSE who END AS who,
        CASE WHEN starts_with(address, $4) THEN '' ELSE address END AS address, action, detail, outcome, at
    FROM tapline.page_event WHERE $3 OR outcome <> 'previewed' {0}
    ORDER BY at DESC, detail DESC OFFSET $1 LIMIT $2) AS e
)sql";

// A command has stored "anna", "anna@host" or "root@host (anna)".
constexpr std::string_view person_sql = R"sql(
CASE WHEN e.address = '' THEN coalesce(substring(e.who FROM '[(](.*)[)]$'), split_part(e.who, '@', 1))
ELSE coalesce((SELECT nullif(a.server_user, '') FROM tapline.page_account a WHERE a.name = e.who), e.who) END)sql";

// The page's entry precedes its transactions, and the page handles one form at a time.
constexpr std::string_view amount_sql = R"sql(
(100 * CASE WHEN e.outcome <> 'done' THEN NULL
WHEN e.action IN ('/charge/void', '/charge/amend') THEN (
    SELECT k.new_amount - CASE WHEN k.new_guest_id = k.old_guest_id THEN k.old_amount ELSE 0 END FROM tapline.correction k
    WHERE split_part(e.detail, ';', 1) = 'id: ' || concat_ws('.', k.journal_id, k.epoch, k.seq) AND k.created_at >= e.at
    ORDER BY k.number LIMIT 1)
WHEN starts_with(e.action, '/quarantine/') THEN (
    SELECT sum(r.amount) FROM tapline.quarantine_decision d JOIN tapline.receipt r USING (journal_id, epoch, seq, row_hash)
    WHERE d.outcome = 'settled' AND CASE
        WHEN e.address = '' THEN d.decided_at = e.at AND split_part(e.detail, ';', 1) = 'id: ' || quarantine_id
        ELSE d.who LIKE '%@page' AND d.decided_at >= e.at
            AND d.decided_at < (SELECT coalesce(min(n.at), 'infinity') FROM tapline.page_event n WHERE n.at > e.at AND n.who <> '') END)
END)::bigint)sql";

}  // namespace

std::int64_t record_audit_entry(pg::Session& session, const AuditEntry& entry) {
    constexpr std::size_t max_detail_bytes = 2'000;
    return session.integer(
        record_sql,
        entry.who,
        entry.address,
        printable(entry.action),
        printable(entry.detail, max_detail_bytes),
        entry.outcome
    );
}

void record_command(pg::Session& session, AuditEntry& entry) {
    session.run("SET lock_timeout = '1s'; SET statement_timeout = '2s'");
    const std::string result = printable(entry.result);
    if (session.query(finish_command_sql, entry.id, entry.action, entry.outcome, result)
            .affected() == 0) {
        const std::string detail =
            result + (result.empty() || entry.detail.empty() ? "" : "; ") + entry.detail;
        entry.id = record_audit_entry(
            session,
            {"", std::string(command_prefix) + entry.who, entry.action, detail, entry.outcome}
        );
    }
}

void record_outcome(pg::Session& session, std::int64_t id, const std::string& outcome) {
    session.query(outcome_sql, id, outcome);
}

std::vector<AuditEntry> read_audit_log(pg::Session& session, const AuditFilter& filter) {
    std::string decisions;
    for (const auto& [sql, outcome] : decision_histories) {
        decisions += fmt::format(command_decisions_sql, outcome, sql);
    }
    const std::string sql = fmt::format(audit_entries_sql, decisions, person_sql, amount_sql);
    return pg::decode_all<AuditEntry>(
        session.query(sql, filter.skipped, filter.limit, filter.has_previews, command_prefix)
    );
}

}  // namespace tapline::access
