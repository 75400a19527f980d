#include <algorithm>
#include <chrono>
#include <set>

#include <strings.h>

#include <fmt/format.h>

#include "central/db/access/grants.hpp"
#include "central/db/access/own_rights.hpp"
#include "central/db/access/role.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "common/error.hpp"

namespace tapline::access {

namespace {

constexpr std::string_view columns_read_sql = R"sql(
SELECT c.relnamespace::regnamespace::text, quote_ident(c.relname), string_agg(DISTINCT quote_ident(a.attname), ', ')
FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
JOIN pg_class c ON d.refclassid = 'pg_class'::regclass AND c.oid = d.refobjid
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = d.refobjsubid
WHERE r.ev_class = 'pg_temp.tapline_section'::regclass GROUP BY 1, 2 ORDER BY 1, 2
)sql";
// $1 a table -> the sequences that its defaults draw from. Identity columns need no privilege.
constexpr std::string_view default_sequences_sql = R"sql(
SELECT DISTINCT s.relnamespace::regnamespace::text || '.' || quote_ident(s.relname)
FROM pg_attrdef a JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid
JOIN pg_class s ON d.refclassid = 'pg_class'::regclass AND s.oid = d.refobjid AND s.relkind = 'S'
WHERE a.adrelid = to_regclass($1) ORDER BY 1
)sql";
constexpr std::string_view has_keg_size_sql =
    "SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.kegs')"
    " AND attname = 'initial_volume_ml'";
// $1 role, $2 table, $3 quoted column. A privilege on the whole table isn't one that we gave.
constexpr std::string_view has_column_grant_sql =
    "SELECT has_column_privilege($1::name, $2::text, (parse_ident($3))[1], 'SELECT')"
    " AND NOT has_table_privilege($1::name, $2::text, 'SELECT')";
constexpr std::string_view version_table_sql =
    "SELECT to_regclass('public.alembic_version') IS NOT NULL";
// $1 role; whatever rules it was given rights by
constexpr std::string_view granted_schemas_sql =
    "SELECT DISTINCT c.relnamespace::regnamespace::text FROM pg_class c,"
    " aclexplode(c.relacl) a WHERE a.grantee = $1::regrole";
constexpr std::string_view kind_sql =
    "SELECT kind FROM tapline.granted_role WHERE role = $1 AND kind <> $2";
constexpr std::string_view settling_roles_sql = R"sql(
SELECT quote_ident(r.rolname), g.kind, g.role FROM tapline.granted_role g JOIN pg_roles r ON r.rolname = g.role
WHERE g.kind IN ($1, $2) ORDER BY 1
)sql";
// $1 quoted role, $2 table, $3 privilege, $4 quoted column or '' for the whole table
constexpr std::string_view role_has_right_sql = R"sql(
SELECT CASE $4::text WHEN '' THEN has_table_privilege($1::regrole::oid, $2::text, $3::text)
    ELSE has_column_privilege($1::regrole::oid, $2::text, (parse_ident(nullif($4, '')))[1], $3::text) END
)sql";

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

void refuse_other_kind(pg::Session& session, const std::string& role, std::string_view kind) {
    const pg::Result other = session.query(kind_sql, role, kind);
    if (other.empty()) {
        return;
    }
    if (other[0].text(0) != app_kind) {
        throw Error(
            ErrorKind::refused,
            "role_in_use",
            fmt::format("{} is already the role of the {}", role, other[0].text(0)),
            "give the gateway and the page separate roles"
        );
    }
    throw Error(
        ErrorKind::refused,
        "is_app_role",
        fmt::format("{} has the rights of the bar's application", role),
        "give `serve` a role of its own (CREATE ROLE tapline_gateway LOGIN PASSWORD '…'), or first "
        "revoke the other privileges: grants --app-role ROLE --revoke"
    );
}

/// The rules name only the rights of settling. PostgreSQL tells what another section reads: the
/// columns on which a view of it depends. The view is rolled back.
void add_rights_to_read(
    pg::Session& session, const bar::SqlStatement& section, std::vector<bar::Right>& to
) {
    if (section.empty()) {
        return;
    }
    const pg::Transaction undone(session);
    session.query(
        fmt::format("CREATE TEMP VIEW tapline_section AS SELECT FROM ({}\n) s", section.sql)
    );
    for (const pg::Row row : session.run(columns_read_sql)) {
        to.push_back(
            {fmt::format("{}.{}", row.text(0), row.text(1)),
             fmt::format("SELECT ({})", row.text(2))}
        );
    }
}

void grant_on_their_table(
    pg::Session& session,
    const std::string& role,
    const bar::Right& one,
    std::vector<std::string>& out
) {
    const std::string table =
        (one.table.find('.') == std::string::npos ? "public." : "") + one.table;
    out.push_back(fmt::format("GRANT {} ON {} TO {}", one.right, table, role));
    if (::strncasecmp(one.right.c_str(), "INSERT", 6) != 0) {
        return;
    }
    for (const pg::Row row : session.query(default_sequences_sql, table)) {
        out.push_back(fmt::format("GRANT USAGE ON SEQUENCE {} TO {}", row.text(0), role));
    }
}

bool has_column_grants(
    pg::Session& session, const std::string& role, const std::vector<bar::Right>& wanted
) {
    for (const bar::Right& right : wanted) {
        for (const std::string& column : bar::parse_right(right).columns) {
            if (!session.query(has_column_grant_sql, role, right.table, column)[0].boolean(0)) {
                return false;
            }
        }
    }
    return true;
}

/// The page's rights on the bar's tables.
std::vector<bar::Right> bar_rights_of_page(
    pg::Session& session, const bar::Rules& rules, const std::string& role, GuestNames guest_names
) {
    std::vector<bar::Right> all = rules.rights;
    add_rights_to_read(session, rules.pours, all);
    add_rights_to_read(session, rules.on_tap, all);
    // The gauges use a keg's size where the bar has one.
    if (!session.run(has_keg_size_sql).empty()) {
        all.push_back({"public.kegs", "SELECT (initial_volume_ml)"});
    }
    all.insert(all.end(), rules.operator_rights.begin(), rules.operator_rights.end());
    add_rights_to_read(session, rules.search, all);
    add_rights_to_read(session, rules.kegs, all);
    if (guest_names == GuestNames::readable && rules.guests.empty()) {
        throw Error(
            ErrorKind::refused,
            "rules_lack_section",
            fmt::format("the settling rules {} have no section `guests`", rules.name),
            "`tapline-central rules show bar_0001` has an example"
        );
    }
    std::vector<bar::Right> names;
    add_rights_to_read(session, rules.guests, names);
    if (guest_names == GuestNames::readable ||
        (guest_names == GuestNames::unchanged && has_column_grants(session, role, names))) {
        all.insert(all.end(), names.begin(), names.end());
    }
    return all;
}

/// `role` is quoted. The privileges on single columns go with those on their tables.
std::vector<std::string> revoke_all_sql(pg::Session& session, std::string_view role) {
    std::set<std::string> schemas{"public", "tapline"};
    for (const pg::Row row : session.query(granted_schemas_sql, role)) {
        schemas.emplace(row.text(0));
    }
    std::vector<std::string> statements;
    for (const auto& schema : schemas) {
        for (const char* objects : {"ALL TABLES IN ", "ALL SEQUENCES IN ", ""}) {
            statements.push_back(
                fmt::format("REVOKE ALL ON {}SCHEMA {} FROM {}", objects, schema, role)
            );
        }
    }
    return statements;
}

GrantPlan plan_settling_grants(
    pg::Session& session,
    const std::string& role,
    bool revoke,
    std::string_view kind,
    GuestNames guest_names
) {
    const Names names = check_role(session, role, kind);
    refuse_other_kind(session, role, kind);
    GrantPlan plan{role, kind, {}};
    auto& out = plan.statements = revoke_all_sql(session, names.role);
    if (revoke) {
        return plan;
    }
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    const auto theirs =
        kind == page_kind ? bar_rights_of_page(session, rules, role, guest_names) : rules.rights;
    std::set<std::string> schemas{"public", "tapline"};
    for (const auto& [table, right] : theirs) {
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
    for (const OwnRight& right : read_own_rights(session, kind, names.role)) {
        if (right.exists) {
            out.push_back(right.statement);
        }
    }
    for (const bar::Right& one : theirs) {
        grant_on_their_table(session, names.role, one, out);
    }
    return plan;
}

/// Returns the statements that give `role` (quoted) what it lacks of tapline's tables and `theirs`.
std::vector<std::string> missing_grants(
    pg::Session& session,
    std::string_view kind,
    const std::string& role,
    const std::vector<bar::Right>& theirs
) {
    std::vector<std::string> statements;
    for (const OwnRight& right : read_own_rights(session, kind, role)) {
        if (right.exists && !right.is_granted) {
            statements.push_back("GRANT USAGE ON SCHEMA tapline TO " + role);
            statements.push_back(right.statement);
        }
    }
    for (const bar::Right& right : theirs) {
        const bar::ParsedRight parsed = bar::parse_right(right);
        const auto is_granted = [&](const std::string& column) {
            return session.query(role_has_right_sql, role, right.table, parsed.privilege, column)[0]
                .boolean(0);
        };
        if (!std::all_of(parsed.columns.begin(), parsed.columns.end(), is_granted)) {
            statements.push_back(
                fmt::format("GRANT USAGE ON SCHEMA {} TO {}", schema_of(right.table), role)
            );
            grant_on_their_table(session, role, right, statements);
        }
    }
    return statements;
}

/// Returns no rows if this session's role may not read them.
pg::Result recorded_roles(pg::Session& session) {
    return level::may(session, "granted_role")
               ? session.query(settling_roles_sql, gateway_kind, page_kind)
               : pg::Result();
}

void grant_missing(
    pg::Session& session,
    std::string_view kind,
    const std::string& role,
    const std::vector<bar::Right>& theirs
) {
    pg::Transaction transaction(session);
    session.set_local_timeouts(std::chrono::seconds(10), std::chrono::seconds(30));
    for (const std::string& statement : missing_grants(session, kind, role, theirs)) {
        session.query(statement);
    }
    // PostgreSQL only warns about a GRANT that has no effect.
    if (!missing_grants(session, kind, role, theirs).empty()) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            fmt::format("this role can't grant {} the privileges that it needs", role),
            "repeat this command as the database's owner"
        );
    }
    transaction.commit();
}

}  // namespace

std::vector<std::string> roles_with_stale_grants(pg::Session& session) {
    std::vector<std::string> stale;
    for (const pg::Row row : recorded_roles(session)) {
        if (!missing_grants(session, row.text(1), std::string(row.text(0)), {}).empty()) {
            stale.emplace_back(row.text(2));
        }
    }
    return stale;
}

std::vector<std::string> renew_grants(pg::Session& session) {
    const pg::Result roles = recorded_roles(session);
    if (roles.empty()) {
        return {};
    }
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    std::vector<std::string> changed;
    for (const pg::Row row : roles) {
        const std::string role(row.text(0));
        const std::string_view kind = row.text(1);
        std::vector<bar::Right> theirs;
        if (fit) {
            const std::string name(row.text(2));
            theirs = kind == page_kind
                         ? bar_rights_of_page(session, **fit, name, GuestNames::hidden)
                         : (*fit)->rights;
        }
        if (!missing_grants(session, kind, role, theirs).empty()) {
            grant_missing(session, kind, role, theirs);
            changed.push_back(role);
        }
    }
    return changed;
}

std::vector<std::string> revoke_from_settling_roles_sql(pg::Session& session) {
    std::vector<std::string> statements;
    for (const pg::Row row : session.query(settling_roles_sql, gateway_kind, page_kind)) {
        const auto of_role = revoke_all_sql(session, row.text(0));
        statements.insert(statements.end(), of_role.begin(), of_role.end());
    }
    return statements;
}

GrantPlan plan_gateway_grants(pg::Session& session, const std::string& role, bool revoke) {
    return plan_settling_grants(session, role, revoke, gateway_kind, GuestNames::hidden);
}

GrantPlan plan_page_grants(
    pg::Session& session, const std::string& role, bool revoke, GuestNames guest_names
) {
    return plan_settling_grants(session, role, revoke, page_kind, guest_names);
}

}  // namespace tapline::access
