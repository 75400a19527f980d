#include "central/ops/backup/properties.hpp"

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::backup {

namespace {

/// No database is called so: a name never has a line break that somebody typed.
constexpr std::string_view any_name = "tapline\nthis";

// Lists of names are kept as they were written; every other value is one literal (pg_dumpall does
// the same, makeAlterConfigCommand).
constexpr std::string_view settings_sql = R"sql(
SELECT format('ALTER %s SET %I = ', CASE WHEN s.setrole = 0 THEN format('DATABASE %I', $2::text)
        ELSE format('ROLE %I IN DATABASE %I', r.rolname, $2::text) END, split_part(setting, '=', 1))
    || CASE WHEN split_part(setting, '=', 1) IN ('search_path', 'temp_tablespaces',
            'session_preload_libraries', 'local_preload_libraries')
        -- An empty list is stored as "", which SQL doesn't accept as a name.
        THEN coalesce(nullif(substr(setting, strpos(setting, '=') + 1), '""'), quote_literal(''))
        ELSE format('%L', substr(setting, strpos(setting, '=') + 1)) END
FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase AND d.datname = $1
LEFT JOIN pg_roles r ON r.oid = s.setrole, unnest(s.setconfig) AS setting
-- A superuser's to set; an adopted database has it in tapline.setting.
WHERE setting NOT LIKE 'tapline.environment=%' OR (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)
)sql";
constexpr std::string_view rights_sql = R"sql(
SELECT format('REVOKE ALL ON DATABASE %I FROM PUBLIC', $2::text)
FROM pg_database WHERE datname = $1 AND datacl IS NOT NULL
UNION ALL
SELECT format('GRANT %s ON DATABASE %I TO %s%s', a.privilege_type, $2::text,
    CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(a.grantee)) END,
    CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)
FROM pg_database d, aclexplode(d.datacl) a WHERE d.datname = $1 AND a.grantee <> d.datdba
)sql";
constexpr std::string_view rest_sql = R"sql(
SELECT format('COMMENT ON DATABASE %I IS %L', $2::text, shobj_description(oid, 'pg_database'))
FROM pg_database WHERE datname = $1
UNION ALL
SELECT format('ALTER DATABASE %I CONNECTION LIMIT %s', $2::text, datconnlimit)
FROM pg_database WHERE datname = $1
UNION ALL
SELECT format('ALTER DATABASE %I OWNER TO %I', $2::text, pg_get_userbyid(datdba))
FROM pg_database WHERE datname = $1
)sql";

constexpr std::string_view early_owner_sql = R"sql(
SELECT format('ALTER DATABASE %I OWNER TO %I', current_database(), rolname) FROM pg_roles
WHERE rolname = $1 AND pg_has_role(oid, 'USAGE') AND current_setting('is_superuser') = 'off'
)sql";

constexpr std::string_view restore_settings_sql = R"sql(
SELECT name, reset_val FROM pg_settings WHERE name IN ('TimeZone', 'DateStyle', 'lc_monetary', 'lc_numeric', 'lc_time')
)sql";

}  // namespace

std::vector<Property> read_properties(
    pg::Session& session, const std::string& of, const std::string& to
) {
    std::vector<Property> all;
    for (const std::string_view sql : {settings_sql, rights_sql, rest_sql}) {
        const pg::Result statements = session.query(sql, of, to);
        for (const pg::Row statement : statements) {
            all.push_back({std::string(statement.text(0)), sql == settings_sql});
        }
    }
    return all;
}

std::vector<std::string> read_properties(pg::Session& session) {
    const std::string own(session.run("SELECT current_database()")[0].text(0));
    std::vector<std::string> statements;
    for (const Property& property : read_properties(session, own, std::string(any_name))) {
        statements.push_back(property.sql);
    }
    return statements;
}

std::vector<std::string> apply_properties(
    pg::Session& session, const std::vector<std::string>& kept, const std::string& to
) {
    const std::string mark = fmt::format("\"{}\"", any_name);
    const auto named = [&](std::string statement, const std::string& database) {
        if (const std::size_t at = statement.find(mark); at != std::string::npos) {
            statement.replace(at, mark.size(), pg::quote_name(session, database));
        }
        return statement;
    };
    const std::string own(session.run("SELECT current_database()")[0].text(0));
    std::vector<std::string> refused;
    for (const std::string& statement : kept) {
        if (const auto refusal = try_statement(session, named(statement, own))) {
            refused.push_back(fmt::format("{} ({})", named(statement, to), refusal->what()));
        }
    }
    return refused;
}

void apply_owner_early(pg::Session& session, const std::vector<std::string>& kept) {
    for (const DumpStatement& property : parse_dump_script(joined(kept, ";"))) {
        if (property.owner.empty()) {
            continue;
        }
        if (const pg::Result alter = session.query(early_owner_sql, property.owner);
            !alter.empty()) {
            // If the restore needs it, a refusal shows as a missing right.
            static_cast<void>(try_statement(session, std::string(alter[0].text(0))));
        }
    }
}

std::optional<Error> try_statement(pg::Session& session, const std::string& statement) {
    try {
        if (session.in_transaction()) {
            pg::Savepoint savepoint(session);
            session.query(statement);
            savepoint.release();
        } else {
            session.query(statement);
        }
        return std::nullopt;
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg) {
            throw;
        }
        return error;
    }
}

RestoreSettings read_restore_settings(pg::Session& session) {
    RestoreSettings settings;
    for (const pg::Row row : session.run(restore_settings_sql)) {
        settings.emplace(row.text(0), row.text(1));
    }
    return settings;
}

RestoreSettings use_restore_settings(pg::Session& session, const RestoreSettings& settings) {
    RestoreSettings accepted;
    for (const auto& [name, value] : settings) {
        try {
            session.query("SELECT set_config($1, $2, false)", name, value);
            accepted.emplace(name, value);
        } catch (const Error& error) {
            if (error.sqlstate() != "22023") {  // invalid_parameter_value
                throw;
            }
        }
    }
    return accepted;
}

}  // namespace tapline::backup
