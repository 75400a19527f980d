#include "central/db/access/own_rights.hpp"

#include <span>

#include <fmt/format.h>

#include "central/db/access/role.hpp"

namespace tapline::access {

namespace {

struct Right {
    const char* tables;
    const char* privileges;
};

/// What `serve` reads and writes beside the bar's tables: settling, hello, enrolling, renewing,
/// /readyz, /metrics. Columns where a table holds more than that. A new statement of theirs needs
/// its line here, and tests/e2e/gateway/gateway_role.py fails without it.
constexpr Right gateway_rights[] = {
    {"tapline.alembic_version", "SELECT"},
    {"tapline.revision_log", "SELECT"},
    {"tapline.setting", "SELECT"},
    {"tapline.hold", "SELECT (hold_id, reason, opened_at, ends_at, closed_at, spread_s)"},
    {"tapline.controller", "SELECT, INSERT, UPDATE"},
    {"tapline.controller_tap", "SELECT"},
    {"tapline.controller_event", "INSERT (controller, action, who, detail)"},
    {"tapline.certificate", "SELECT, INSERT, UPDATE (state, revoked_at, revoked_reason)"},
    // The hash of a code is compared by the program, in constant time; it is no way to the code.
    {"tapline.enrollment",
     "SELECT, UPDATE (attempts, used_at, used_key, fingerprint, cancelled_at)"},
    {"tapline.journal", "SELECT, INSERT, UPDATE"},
    {"tapline.cursor", "SELECT, INSERT, UPDATE"},
    {"tapline.journal_side", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.epoch_grant", "SELECT, INSERT, UPDATE (taken_at)"},
    {"tapline.wire_window", "SELECT"},
    {"tapline.journal_revision", "SELECT"},
    {"tapline.journal_minimum", "SELECT"},
    {"tapline.receipt", "SELECT, INSERT"},
    {"tapline.quarantine", "SELECT, INSERT"},
    {"tapline.quarantine_decision", "SELECT (journal_id, epoch, seq, row_hash, raw, outcome)"},
    {"tapline.release", "SELECT"},
    {"tapline.sample", "SELECT, INSERT, UPDATE (raw, taken_at)"},
    {"tapline.tap_keg_history", "SELECT"},
    {"tapline.card_guest_history", "SELECT"},
    {"tapline.price_history", "SELECT"},
    {"tapline.settling_rules", "SELECT (place, name, body)"},
    {"tapline.evidence_key, tapline.correction", "SELECT"},
    {"tapline.flag_seen, tapline.flag_watermark", "SELECT"},
    {"tapline.gap, tapline.gap_journal", "SELECT, INSERT, UPDATE"},
    {"tapline.backup", "SELECT (begun_at)"},
    {"tapline.quarantine", "UPDATE (resend_flags, first_charge)"},
    {"tapline.bar, tapline.user_revision, tapline.user_journal_minimum", "SELECT"},
    {"tapline.rollout, tapline.journal_report", "SELECT"},
    {"tapline.rollout", "UPDATE (successes, paused_at, pause_reason, failed_device)"},
    {"tapline.journal_report", "INSERT, UPDATE"},
    {"tapline.rollout_event", "INSERT (action, revision, who, detail)"},
    {"tapline.pour_value", "SELECT, INSERT, UPDATE (added)"},
    {"tapline.alert, tapline.alert_outbox", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.alert_check", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.image_token", "SELECT, UPDATE (used_devices)"},
    {"tapline.image_token_use, tapline.controller_tap", "SELECT, INSERT"},
    {"tapline.device_trust, tapline.served_trust", "SELECT, INSERT, UPDATE"},
    {"tapline.certificate", "UPDATE (root_ids, issuer_id)"},
    {"tapline.backup", "SELECT (verified_at)"},
    {"tapline.controller_event", "SELECT (event_id, controller, action, detail)"},
    {"tapline.backup", "SELECT (copied_at)"},
    {"tapline.central", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.check_result", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.backup", "SELECT (backup_id, host, directory, fault)"},
    {"tapline.backup", "UPDATE (host, directory, fault)"},
    {"tapline.backup_cursor", "SELECT"},
    {"tapline.history_watch", "SELECT, INSERT, UPDATE"},
    {"tapline.controller_tap", "DELETE"},
    {"tapline.value_problem", "SELECT, INSERT, UPDATE"},
    {"tapline.keg", "SELECT"},
    {"tapline.lapse", "SELECT, INSERT"},
    {"tapline.restore_watch", "SELECT, INSERT, UPDATE"},
    {"tapline.decision", "SELECT, INSERT, UPDATE, DELETE"},
};

/// What the page reads, and what the verbs behind its forms write. It can't create an account, or
/// remove a line of its record. tests/e2e/page/page_people.py runs every form as this role.
constexpr Right page_rights[] = {
    {"tapline.revision_log, tapline.setting, tapline.hold, tapline.backup", "SELECT"},
    {"tapline.certificate, tapline.cursor, tapline.journal_side, tapline.epoch_grant", "SELECT"},
    {"tapline.tap_keg_history, tapline.card_guest_history, tapline.price_history", "SELECT"},
    {"tapline.settling_rules", "SELECT"},
    {"tapline.page_account", "SELECT, UPDATE (password_hash)"},
    {"tapline.controller",
     "SELECT, INSERT, UPDATE (status, status_reason, status_by, status_at, bar)"},
    {"tapline.certificate", "UPDATE (state, revoked_at, revoked_reason)"},
    {"tapline.controller_tap, tapline.page_session", "SELECT, INSERT, DELETE"},
    {"tapline.enrollment", "SELECT, INSERT, UPDATE (cancelled_at)"},
    // Locking a row needs UPDATE of some column.
    {"tapline.journal", "SELECT, UPDATE (last_release)"},
    {"tapline.quarantine", "SELECT, UPDATE (code, detail, state), DELETE"},
    {"tapline.receipt, tapline.quarantine_decision", "SELECT, INSERT"},
    {"tapline.release, tapline.controller_event", "SELECT, INSERT"},
    {"tapline.page_event", "SELECT, INSERT, UPDATE (outcome)"},
    {"tapline.change_copy", "SELECT, INSERT, UPDATE"},
    {"tapline.correction, tapline.flag_seen, tapline.write_off", "SELECT, INSERT"},
    {"tapline.flag_watermark", "SELECT, UPDATE"},
    {"tapline.quarantine", "UPDATE (first_charge)"},
    {"tapline.gap, tapline.lapse, tapline.restore_watch", "SELECT"},
    {"tapline.gap_journal, tapline.accepted_pour", "SELECT"},
    {"tapline.period, tapline.archive_file", "SELECT"},
    {"tapline.bar, tapline.user_revision, tapline.user_journal_minimum", "SELECT"},
    {"tapline.rollout, tapline.journal_report", "SELECT"},
    {"tapline.pour_value", "SELECT, INSERT, UPDATE (added)"},
    {"tapline.device_trust, tapline.served_trust, tapline.image_token_use", "SELECT"},
    {"tapline.rollout",
     "UPDATE (paused_at, paused_by, pause_reason, failed_device, resumed_at, skipped)"},
    {"tapline.rollout_event", "INSERT (action, revision, who, detail)"},
    {"tapline.image_token", "SELECT (token_id, revoked_at)"},
    {"tapline.alert_outbox, tapline.alert_check", "SELECT"},
    {"tapline.central", "SELECT"},
    {"tapline.former_bar, tapline.former_controller", "SELECT"},
    {"tapline.archived_takings", "SELECT"},
    {"tapline.planned_window", "DELETE"},
    {"tapline.check_result", "SELECT"},
    {"tapline.history_watch, tapline.rollout_event", "SELECT"},
    {"tapline.value_problem", "SELECT, INSERT, UPDATE"},
    {"tapline.keg", "SELECT, INSERT, UPDATE"},
    {"tapline.decision", "SELECT (decided_at, subject, is_lost, tried_at, failure)"},
};

// $1 a quoted role, or '' for this session's; $2, $3 a list of rights
// -> for each right, whether its tables and columns exist, and whether the role has it
constexpr std::string_view rights_sql = R"sql(
SELECT bool_and(c.oid IS NOT NULL AND (k.name IS NULL OR a.attnum IS NOT NULL)),
    bool_and((has_schema_privilege(r.oid, c.relnamespace, 'USAGE') AND CASE WHEN k.name IS NULL
        THEN has_table_privilege(r.oid, c.oid, p[1]) ELSE has_column_privilege(r.oid, c.oid, a.attnum, p[1]) END) IS TRUE)
FROM unnest($2::text[], $3::text[]) WITH ORDINALITY AS l (tables, privileges, n)
CROSS JOIN coalesce(nullif($1, ''), quote_ident(current_user)) AS role
CROSS JOIN LATERAL (SELECT role::regrole::oid) AS r (oid)
CROSS JOIN unnest(string_to_array(replace(l.tables, 'tapline.', ''), ', ')) AS t (name)
CROSS JOIN regexp_matches(l.privileges, '([A-Z]+)(?: [(]([^)]*)[)])?', 'g') AS p
LEFT JOIN unnest(string_to_array(p[2], ', ')) AS k (name) ON true
LEFT JOIN pg_class c ON c.relname = t.name::name AND c.relnamespace = to_regnamespace('tapline')
LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = k.name::name
GROUP BY l.n ORDER BY l.n
)sql";

}  // namespace

std::vector<OwnRight> read_own_rights(
    pg::Session& session, std::string_view kind, const std::string& role
) {
    const auto list = kind == page_kind ? std::span<const Right>(page_rights) : gateway_rights;
    pg::ArrayBuilder tables;
    pg::ArrayBuilder privileges;
    for (const Right& right : list) {
        tables.text(std::string_view(right.tables));
        privileges.text(std::string_view(right.privileges));
    }
    std::vector<OwnRight> rights;
    for (const pg::Row row : session.query(rights_sql, role, tables, privileges)) {
        const Right& right = list[rights.size()];
        rights.push_back(
            {fmt::format("GRANT {} ON {} TO {}", right.privileges, right.tables, role),
             row.boolean(0),
             row.boolean(1)}
        );
    }
    return rights;
}

}  // namespace tapline::access
