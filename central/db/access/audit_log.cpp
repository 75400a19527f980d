#include "central/db/access/audit_log.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::access {

namespace {

constexpr std::string_view record_sql = R"sql(
INSERT INTO tapline.page_event (who, address, action, detail, outcome) VALUES ($1, $2, $3, $4, $5) RETURNING event_id
)sql";
constexpr std::string_view outcome_sql =
    "UPDATE tapline.page_event SET outcome = $2 WHERE event_id = $1";

struct DecisionHistory {
    const char* table;
    const char* sql;  ///< at, who, action, subject, reason
    const char* outcome = "done";
};

// A void or an amendment also marks its pour as seen, which isn't a decision of its own. The
// marks of one command share their transaction.
constexpr DecisionHistory decision_histories[] = {
    {"tapline.correction", R"sql(
SELECT created_at, who, CASE kind WHEN 'void' THEN '/charge/void' ELSE '/charge/amend' END,
    'id: ' || concat_ws('.', journal_id, epoch, seq), reason FROM tapline.correction)sql"},
    {"tapline.quarantine_decision", R"sql(
SELECT decided_at, who, '/quarantine/' || replace(action, '_', '-'), 'id: ' || quarantine_id, reason
FROM tapline.quarantine_decision WHERE outcome <> 'waiting')sql"},
    // Naming a lost guest or keg changes also those of its pours that go on waiting.
    {"tapline.quarantine_decision",
     R"sql(
SELECT decided_at, who, '/quarantine/resolve', 'id: ' || quarantine_id, reason
FROM tapline.quarantine_decision WHERE outcome = 'waiting' AND action = 'resolve')sql",
     "still_waiting"},
    {"tapline.flag_seen", R"sql(
SELECT max(seen_at), who, CASE count(DISTINCT pour) WHEN 1 THEN '/charge/seen' ELSE '/pours/seen' END,
    CASE count(DISTINCT pour) WHEN 1 THEN 'id: ' || min(pour) END, NULL
FROM tapline.flag_seen s, concat_ws('.', journal_id, epoch, seq) AS pour
WHERE NOT EXISTS (SELECT FROM tapline.correction k WHERE (k.journal_id, k.epoch, k.seq, k.who) = (s.journal_id, s.epoch, s.seq, s.who)
    AND s.seen_at BETWEEN k.created_at AND k.created_at + interval '1 minute')
GROUP BY who, s.xmin::text, date_trunc('minute', seen_at))sql"},
    {"tapline.gap", R"sql(
SELECT seen_at, seen_by, '/gap/seen', 'id: ' || gap_id, NULL FROM tapline.gap WHERE seen_at IS NOT NULL)sql"},
    {"tapline.controller_event", R"sql(
SELECT e.at, e.who, a.action, 'name: ' || e.controller || CASE WHEN a.label <> '' THEN '; ' || a.label || ': ' || e.detail ELSE '' END, NULL
FROM tapline.controller_event e JOIN (VALUES
    ('invited', '/enrol', ''), ('approved', '/device/approve', ''), ('revoked', '/device/revoke', 'reason'),
    ('bar', '/device/move', 'bar'), ('taps', 'devices taps', 'taps'), ('retired', 'devices retire', 'reason'),
    ('clock_seen', '/device/clock-seen', ''), ('journal_moved', 'devices move', 'journal'), ('fork_decided', 'devices forks', 'decision')
) AS a (event, action, label) ON a.event = e.action)sql"},
    {"tapline.rollout_event", R"sql(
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

constexpr std::string_view audit_entries_sql = R"sql(
SELECT who, address, action, detail, outcome, row_number() OVER (), to_char(at, 'YYYY-MM-DD"T"HH24:MI:SSTZH:TZM') FROM (
    SELECT who, address, action, detail, outcome, at FROM tapline.page_event WHERE $3 OR outcome <> 'previewed' {}
    ORDER BY at DESC, detail DESC OFFSET $1 LIMIT $2) AS newest
)sql";

}  // namespace

std::int64_t record_audit_entry(pg::Session& session, const AuditEntry& entry) {
    constexpr std::size_t max_detail_bytes = 2'000;
    return session
        .query(
            record_sql,
            entry.who,
            entry.address,
            printable(entry.action),
            printable(entry.detail, max_detail_bytes),
            entry.outcome
        )[0]
        .integer(0);
}

void record_outcome(pg::Session& session, std::int64_t id, const std::string& outcome) {
    session.query(outcome_sql, id, outcome);
}

AuditLog read_audit_log(pg::Session& session, const AuditFilter& filter) {
    AuditLog log;
    std::string decisions;
    for (const auto& [table, sql, outcome] : decision_histories) {
        const pg::Result may_read =
            session.query("SELECT has_table_privilege(to_regclass($1), 'SELECT')", table);
        if (may_read[0].is_null(0)) {
            continue;  // An older schema lacks the table.
        }
        if (may_read[0].boolean(0)) {
            decisions += fmt::format(command_decisions_sql, outcome, sql);
        } else if (!has_item(log.unread, table)) {
            log.unread.emplace_back(table);
        }
    }
    log.entries = pg::decode_all<AuditEntry>(session.query(
        fmt::format(audit_entries_sql, decisions), filter.skipped, filter.limit, filter.has_previews
    ));
    return log;
}

}  // namespace tapline::access
