#include "central/db/access/grants.hpp"

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "central/db/access/maintainers.hpp"
#include "central/db/access/role.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::access {

namespace {

constexpr std::string_view role_sql =
    "SELECT r.rolsuper, r.rolcreaterole, r.oid = 10, quote_ident(r.rolname), "
    "quote_ident(current_database()) FROM pg_roles r WHERE r.rolname = $1";
// The bar's relations: neither PostgreSQL's, nor ours, nor an extension's.
constexpr std::string_view bar_relations = R"sql(
WITH relation AS (
    SELECT c.oid, c.relname, c.relkind, c.relowner, n.nspname, n.oid AS schema
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'S', 'f')
    AND n.nspname <> 'information_schema' AND n.nspname <> 'tapline' AND n.nspname NOT LIKE 'pg\_%'
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass
                    AND d.objid = c.oid AND d.deptype = 'e'))
)sql";
constexpr std::string_view owned_sql = R"sql(
SELECT what FROM (
    SELECT 1 AS place, format('database %I', d.datname) AS what FROM pg_database d
    WHERE d.datname = current_database() AND pg_has_role($1, d.datdba, 'MEMBER')
    UNION ALL
    SELECT 2, format('schema %I', n.nspname) FROM pg_namespace n
    WHERE n.nspname NOT LIKE 'pg\_%' AND n.nspname <> 'information_schema'
    AND n.nspowner <> 'pg_database_owner'::regrole AND pg_has_role($1, n.nspowner, 'MEMBER')
    UNION ALL
    SELECT 3, format('%I.%I', nspname, relname) FROM relation
    WHERE relkind <> 'S' AND pg_has_role($1, relowner, 'MEMBER')
) AS owned ORDER BY place, what
)sql";
constexpr std::string_view listed_sql =
    "SELECT EXISTS (SELECT FROM tapline.maintainer WHERE role = $1 AND removed_at IS NULL)";
constexpr std::string_view schemas_sql =
    "SELECT nspname, quote_ident(nspname) FROM relation WHERE oid <> ALL ($1::oid[]) "
    "UNION SELECT 'public', 'public' WHERE to_regnamespace('public') IS NOT NULL ORDER BY 1";
constexpr std::string_view kept_relations_sql = R"sql(
SELECT CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END,
    string_agg(format('%I.%I', nspname, relname), ', ' ORDER BY relname) FILTER (WHERE oid <> ALL ($1::oid[]))
FROM relation WHERE quote_ident(nspname) = $2 GROUP BY 1 HAVING bool_or(oid = ANY ($1::oid[]))
)sql";
// Who makes tables, as far as that can be known: who did, and who sets this up.
constexpr std::string_view owners_sql =
    "SELECT DISTINCT quote_ident(nspname), quote_ident(pg_get_userbyid(relowner)) FROM relation "
    "WHERE relkind IN ('r', 'p') AND oid <> ALL ($1::oid[]) "
    "UNION SELECT quote_ident(nspname), quote_ident(session_user) FROM relation "
    "WHERE oid <> ALL ($1::oid[]) UNION SELECT 'public', quote_ident(session_user) "
    "WHERE to_regnamespace('public') IS NOT NULL ORDER BY 1, 2";
constexpr std::string_view has_alembic_sql =
    "SELECT to_regclass('public.alembic_version') IS NOT NULL";
constexpr std::string_view still_creates_sql = R"sql(
SELECT what FROM (
    SELECT format('database %I', current_database()) AS what
    WHERE has_database_privilege($1, current_database(), 'CREATE')
    UNION ALL
    SELECT format('schema %I', n.nspname) FROM pg_namespace n
    WHERE n.nspname NOT LIKE 'pg\_%' AND has_schema_privilege($1, n.oid, 'CREATE')
) AS places
)sql";
constexpr std::string_view memberships_sql =
    "SELECT r.rolname FROM pg_roles r WHERE r.rolname <> $1 AND pg_has_role($1, r.oid, 'MEMBER') "
    "ORDER BY r.rolname";
constexpr std::string_view remember_sql =
    "INSERT INTO tapline.granted_role (role, kind) VALUES ($1, $2) ON CONFLICT (role) DO UPDATE "
    "SET kind = excluded.kind, granted_by = excluded.granted_by, granted_at = excluded.granted_at";
constexpr std::string_view may_change_sql =
    "SELECT r.rolsuper OR pg_has_role(r.oid, n.nspowner, 'MEMBER') FROM pg_roles r, pg_namespace n "
    "WHERE r.rolname = current_user AND n.nspname = 'tapline'";
constexpr std::string_view forget_sql = "DELETE FROM tapline.granted_role WHERE role = $1";

std::string with_relations(std::string_view sql) {
    // owned_sql and the others go on from the WITH.
    return fmt::format("{}{}", bar_relations, sql);
}

/// ALL TABLES would include another program's, so a schema that has such gets a list instead.
void spare_excluded(
    pg::Session& session,
    const std::string& excluded,
    const std::string& schema,
    std::vector<std::string>& statements
) {
    for (const pg::Row kept : session.query(with_relations(kept_relations_sql), excluded, schema)) {
        const std::string all = fmt::format("ALL {}S IN SCHEMA {}", kept.text(0), schema);
        std::erase_if(statements, [&](const std::string& statement) {
            return kept.is_null(1) && statement.find(all) != std::string::npos;
        });
        for (std::string& statement : statements) {
            boost::replace_first(statement, all, fmt::format("{} {}", kept.text(0), kept.text(1)));
        }
    }
}

std::string some(const std::vector<std::string>& names) {
    constexpr std::size_t shown = 4;
    return first_few(names, shown);
}

[[noreturn]] void refuse_superuser(const std::string& role, bool bootstrap) {
    const std::string advice =
        bootstrap ? fmt::format("{} created this cluster and always remains a superuser", role)
                  : fmt::format("or ALTER ROLE {} NOSUPERUSER", role);
    throw Error(
        ErrorKind::refused,
        "superuser",
        fmt::format("{} is a superuser: its privileges can't be revoked", role),
        fmt::format(
            "give the application a role of its own (CREATE ROLE bar_app LOGIN PASSWORD '…'), put "
            "that into its DATABASE_URL, then run this for bar_app; {}",
            advice
        )
    );
}

/// bar_owner, or with a number where there is such a role already: it may be anybody's.
std::string free_owner_name(pg::Session& session) {
    const std::string base = "bar_owner";
    for (int number = 1;; ++number) {
        const std::string name = number == 1 ? base : fmt::format("{}{}", base, number);
        if (session.query(role_sql, name).empty()) {
            return name;
        }
    }
}

[[noreturn]] void refuse_owner(
    const std::string& role,
    const std::string& database,
    const std::vector<std::string>& owned,
    const std::string& owner
) {
    throw Error(
        ErrorKind::refused,
        "owner",
        fmt::format("{} owns {}, and an owner's privileges can't be revoked", role, some(owned)),
        fmt::format(
            "as a superuser: CREATE ROLE {2} NOLOGIN; ALTER DATABASE {0} OWNER TO {2}; "
            "REASSIGN OWNED BY {1} TO {2}; REVOKE {2} FROM {1}; then run this again. "
            "Upgrades then run as a login that is a member of {2}",
            database,
            role,
            owner
        )
    );
}

}  // namespace

Names check_role(pg::Session& session, const std::string& role, std::string_view kind) {
    const std::string user = kind != app_kind ? "`serve`" : "the application";
    const pg::Result rows = session.query(role_sql, role);
    if (rows.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_role",
            fmt::format("there is no role {}", role),
            fmt::format("name the role with which {} logs in", user)
        );
    }
    Names names;
    bool is_superuser = false;
    bool is_bootstrap = false;
    pg::decode_into(
        rows[0], is_superuser, names.creates_roles, is_bootstrap, names.role, names.database
    );
    if (is_superuser) {
        refuse_superuser(names.role, is_bootstrap);
    }
    const auto owned = pg::first_column(session.query(with_relations(owned_sql), role));
    if (!owned.empty()) {
        refuse_owner(names.role, names.database, owned, free_owner_name(session));
    }
    if (!read_maintainers(session).kept) {
        throw Error(
            ErrorKind::refused,
            "no_list",
            "this database doesn't record the privileges granted to roles yet",
            "run `tapline-central upgrade --lineage tapline` first"
        );
    }
    if (session.query(listed_sql, role)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "is_maintainer",
            fmt::format(
                "{} is a maintainer: it may stamp revisions, and {} must not be able to", role, user
            ),
            fmt::format(
                "`tapline-central maintainers remove {} --reason '{} uses it'`",
                role,
                kind != app_kind ? "serve" : "the application"
            )
        );
    }
    return names;
}

namespace {

/// {role}, {schema}, {database}: quoted. In order.
constexpr const char* give_in_schema[] = {
    "REVOKE CREATE ON SCHEMA {schema} FROM PUBLIC",
    "REVOKE CREATE ON SCHEMA {schema} FROM {role}",
    "GRANT USAGE ON SCHEMA {schema} TO {role}",
    "REVOKE TRUNCATE, REFERENCES, TRIGGER ON ALL TABLES IN SCHEMA {schema} FROM {role}",
    "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {schema} TO {role}",
    "GRANT USAGE, SELECT, UPDATE ON ALL SEQUENCES IN SCHEMA {schema} TO {role}",
};
constexpr const char* take_in_schema[] = {
    "REVOKE SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {schema} FROM {role}",
    "REVOKE USAGE, SELECT, UPDATE ON ALL SEQUENCES IN SCHEMA {schema} FROM {role}",
    "REVOKE USAGE ON SCHEMA {schema} FROM {role}",
};
// What revisions make later. {owner}: who makes it.
constexpr const char* later = "ALTER DEFAULT PRIVILEGES FOR ROLE {owner} IN SCHEMA {schema} {what}";
constexpr const char* give_later[] = {
    "GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO {role}",
    "GRANT USAGE, SELECT, UPDATE ON SEQUENCES TO {role}",
};
constexpr const char* take_later[] = {
    "REVOKE SELECT, INSERT, UPDATE, DELETE ON TABLES FROM {role}",
    "REVOKE USAGE, SELECT, UPDATE ON SEQUENCES FROM {role}",
};

std::string fill(const char* text, const std::string& role, const std::string& schema) {
    return fmt::format(fmt::runtime(text), fmt::arg("role", role), fmt::arg("schema", schema));
}

}  // namespace

GrantPlan plan_app_grants(pg::Session& session, const std::string& role, bool revoke) {
    const Names names = check_role(session, role, app_kind);
    GrantPlan plan{role, app_kind, {}};
    std::vector<std::string>& out = plan.statements;
    if (!revoke) {
        out.push_back(fmt::format("REVOKE CREATE ON DATABASE {} FROM PUBLIC", names.database));
        out.push_back(
            fmt::format("REVOKE CREATE ON DATABASE {} FROM {}", names.database, names.role)
        );
        if (names.creates_roles) {
            out.push_back(fmt::format("ALTER ROLE {} NOCREATEROLE", names.role));
        }
    }
    const std::string excluded = pg::read_exclusions(session).relations;
    for (const pg::Row schema : session.query(with_relations(schemas_sql), excluded)) {
        std::vector<std::string> texts(std::begin(give_in_schema), std::end(give_in_schema));
        if (revoke) {
            texts.assign(std::begin(take_in_schema), std::end(take_in_schema));
        } else if (session.server_version() >= 170000) {
            texts.emplace_back("REVOKE MAINTAIN ON ALL TABLES IN SCHEMA {schema} FROM {role}");
        }
        const std::string name(schema.text(1));
        for (std::string& text : texts) {
            text = fill(text.c_str(), names.role, name);
        }
        spare_excluded(session, excluded, name, texts);
        out.insert(out.end(), texts.begin(), texts.end());
    }
    const pg::Result owners = session.query(with_relations(owners_sql), excluded);
    for (const pg::Row row : owners) {
        for (const char* what : revoke ? take_later : give_later) {
            out.push_back(fmt::format(
                fmt::runtime(later),
                fmt::arg("owner", row.text(1)),
                fmt::arg("schema", row.text(0)),
                fmt::arg("what", fill(what, names.role, ""))
            ));
        }
    }
    if (!revoke && session.run(has_alembic_sql)[0].boolean(0)) {
        // It may read which revision it is at, and not say so.
        out.push_back(fmt::format(
            "REVOKE INSERT, UPDATE, DELETE ON public.alembic_version FROM {}", names.role
        ));
    }
    return plan;
}

void run_grants(pg::Session& session, const GrantPlan& plan, bool revoke) {
    pg::Transaction transaction(session);
    for (const std::string& statement : plan.statements) {
        session.run(statement);
    }
    if (revoke) {
        session.query(forget_sql, plan.role);
        transaction.commit();
        return;
    }
    const auto places = pg::first_column(session.query(still_creates_sql, plan.role));
    if (!places.empty()) {
        const auto groups = pg::first_column(session.query(memberships_sql, plan.role));
        throw Error(
            ErrorKind::refused,
            "still_creates",
            fmt::format(
                "{} would still be able to create objects in {}; nothing was changed",
                plan.role,
                some(places)
            ),
            groups.empty() ? "run this as the owner of the database and its schemas: grants made "
                             "by other roles can't be revoked otherwise"
                           : fmt::format(
                                 "the role inherits that privilege as a member of {}; REVOKE that "
                                 "membership, then run this again",
                                 some(groups)
                             )
        );
    }
    session.query(remember_sql, plan.role, plan.kind);
    transaction.commit();
}

bool may_change_schema(pg::Session& session) {
    return session.run(may_change_sql)[0].boolean(0);
}

}  // namespace tapline::access
