#include <set>

#include <fmt/format.h>

#include "central/access/grants.hpp"
#include "central/access/role.hpp"
#include "central/bar/choose.hpp"
#include "common/error.hpp"

namespace tapline::access {

namespace {

/// What `serve` reads and writes beside the bar's tables: settling, hello, enrolling, renewing,
/// /readyz, /metrics. Columns where a table holds more than that. A new statement of theirs needs
/// its line here, and tests/e2e/gateway_role.py fails without it.
struct Right {
    const char* table;
    const char* rights;
};

constexpr Right rights[] = {
    {"tapline.alembic_version", "SELECT"},
    {"tapline.revision_log", "SELECT"},
    {"tapline.setting", "SELECT"},
    {"tapline.hold", "SELECT (hold_id, reason, opened_at, ends_at, closed_at, spread_s)"},
    {"tapline.controller", "SELECT, INSERT, UPDATE"},
    {"tapline.controller_tap", "SELECT"},
    {"tapline.controller_event", "INSERT (controller, action, who, detail)"},
    {"tapline.certificate", "SELECT, INSERT, UPDATE (state, revoked_at, revoked_reason)"},
    // The hash of a code is compared by the program, in constant time; it is no way to the code.
    {"tapline.enrollment", "SELECT, UPDATE (attempts, used_at, used_key, fingerprint)"},
    {"tapline.journal", "SELECT, INSERT, UPDATE"},
    {"tapline.cursor", "SELECT, INSERT, UPDATE"},
    {"tapline.journal_side", "SELECT, INSERT, UPDATE, DELETE"},
    {"tapline.epoch_grant", "SELECT, INSERT, UPDATE (taken_at)"},
    {"tapline.wire_window", "SELECT"},
    {"tapline.journal_revision", "SELECT"},
    {"tapline.journal_minimum", "SELECT"},
    {"tapline.receipt", "SELECT, INSERT"},
    {"tapline.quarantine", "SELECT, INSERT"},
    {"tapline.quarantine_decision", "SELECT (journal_id, epoch, seq, row_hash, outcome)"},
    {"tapline.release", "SELECT"},
    {"tapline.sample", "SELECT, INSERT, UPDATE (raw, taken_at)"},
    {"tapline.tap_keg_history", "SELECT"},
    {"tapline.card_guest_history", "SELECT"},
    {"tapline.price_history", "SELECT"},
    {"tapline.settling_rules", "SELECT (place, name, body)"},
};

constexpr std::string_view version_table_sql =
    "SELECT to_regclass('public.alembic_version') IS NOT NULL";
// $1 role; whatever rules it was given rights by
constexpr std::string_view granted_schemas_sql =
    "SELECT DISTINCT c.relnamespace::regnamespace::text FROM pg_class c,"
    " aclexplode(c.relacl) a WHERE a.grantee = $1::regrole";
constexpr std::string_view kind_sql =
    "SELECT kind FROM tapline.granted_role WHERE role = $1 AND kind <> $2";

/// "till.pours" -> "till"
std::string schema_of(const std::string& table) {
    const auto dot = table.find('.');
    return dot == std::string::npos ? "public" : table.substr(0, dot);
}

/// The role's own search_path needn't be that of whoever runs this.
void refuse_without_schema(pg::Session& session, const std::string& table) {
    const pg::Result found = session.query(
        "SELECT to_regclass('public.' || $1) IS NOT NULL, to_regclass($1)::regclass::text,"
        " (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass($1))",
        table
    );
    if (found[0].boolean(0) || found[0].is_null(1)) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "no_schema_named",
        fmt::format(
            "the settling rules name the table {} without its schema, which is {}",
            table,
            found[0].text(2)
        ),
        fmt::format("write {}.{} everywhere in the rules", found[0].text(2), table)
    );
}

void refuse_other_kind(pg::Session& session, const std::string& role) {
    if (session.query(kind_sql, role, gateway_kind).empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "is_app_role",
        fmt::format("{} has the rights of the bar's application", role),
        "give `serve` a role of its own (CREATE ROLE tapline_gateway LOGIN PASSWORD '…'), or first "
        "revoke the other privileges: grants --app-role ROLE --revoke"
    );
}

}  // namespace

GrantPlan plan_gateway_grants(pg::Session& session, const std::string& role, bool revoke) {
    const Names names = check_role(session, role, gateway_kind);
    refuse_other_kind(session, role);
    GrantPlan plan{role, gateway_kind, {}};
    auto& out = plan.statements;
    // Of a column alone is taken with it (PostgreSQL, REVOKE, Notes).
    std::set<std::string> schemas{"public", "tapline"};
    for (const pg::Row row : session.query(granted_schemas_sql, names.role)) {
        schemas.emplace(row.text(0));
    }
    for (const auto& schema : schemas) {
        out.push_back(
            fmt::format("REVOKE ALL ON ALL TABLES IN SCHEMA {} FROM {}", schema, names.role)
        );
        out.push_back(
            fmt::format("REVOKE ALL ON ALL SEQUENCES IN SCHEMA {} FROM {}", schema, names.role)
        );
        out.push_back(fmt::format("REVOKE ALL ON SCHEMA {} FROM {}", schema, names.role));
    }
    if (revoke) {
        return plan;
    }
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    schemas = {"public", "tapline"};
    for (const auto& [table, right] : rules.rights) {
        schemas.insert(schema_of(table));
        if (table.find('.') == std::string::npos) {
            refuse_without_schema(session, table);
        }
    }
    out.push_back(fmt::format("REVOKE CREATE ON DATABASE {} FROM PUBLIC", names.database));
    out.push_back(fmt::format("REVOKE CREATE ON DATABASE {} FROM {}", names.database, names.role));
    out.push_back("REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    if (names.creates_roles) {
        out.push_back(fmt::format("ALTER ROLE {} NOCREATEROLE", names.role));
    }
    for (const auto& schema : schemas) {
        out.push_back(fmt::format("GRANT USAGE ON SCHEMA {} TO {}", schema, names.role));
    }
    // Tables of one's own may be nobody's revisions.
    if (session.run(version_table_sql)[0].boolean(0)) {
        out.push_back(fmt::format("GRANT SELECT ON public.alembic_version TO {}", names.role));
    }
    for (const auto& right : rights) {
        out.push_back(fmt::format("GRANT {} ON {} TO {}", right.rights, right.table, names.role));
    }
    for (const auto& [table, right] : rules.rights) {
        const bool qualified = table.find('.') != std::string::npos;
        out.push_back(fmt::format(
            "GRANT {} ON {}{} TO {}", right, qualified ? "" : "public.", table, names.role
        ));
    }
    return plan;
}

}  // namespace tapline::access
