#include "central/db/access/environment.hpp"

#include <optional>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::access {

namespace {

constexpr std::string_view setting_sql =
    "SELECT value FROM tapline.setting WHERE key = 'environment'";
constexpr std::string_view server_sql = R"sql(
SELECT substr(setting, length('tapline.environment=') + 1), s.setdatabase <> 0
FROM pg_db_role_setting s, unnest(s.setconfig) AS setting
WHERE s.setrole = 0 AND setting LIKE 'tapline.environment=%'
    AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
ORDER BY s.setdatabase DESC LIMIT 1
)sql";
// The ledger's own tables come with `ensure-version`, an extension's with the server as a rule.
constexpr std::string_view empty_sql = R"sql(
SELECT NOT EXISTS (
    SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^pg_'
        AND n.nspname <> 'information_schema'
        AND format('%s.%s', n.nspname, c.relname) NOT IN ('public.alembic_version',
            'tapline.alembic_version', 'tapline.revision_log', 'tapline.revision_progress',
            'tapline.accepted_difference')
        AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass
            AND d.objid = c.oid AND d.deptype = 'e')
) AND NOT EXISTS (
    SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
    WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
        AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass
            AND d.objid = p.oid AND d.deptype = 'e')
)
)sql";
// A line of the log: what an owner says who may not alter the database (only a superuser may since
// PostgreSQL 15), in one that has no tapline.setting yet.
constexpr std::string_view logged_sql =
    "SELECT revision_id FROM tapline.revision_log WHERE lineage = 'environment' "
    "ORDER BY log_id DESC LIMIT 1";
constexpr std::string_view log_sql =
    "INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, "
    "duration_ms, system_user_name) VALUES ('environment', $1, 'stamp', 'done', '{}', 0, $2)";
constexpr std::string_view keep_sql =
    "INSERT INTO tapline.setting (key, value) VALUES ('environment', $1) "
    "ON CONFLICT (key) DO UPDATE SET value = excluded.value, updated_at = now()";
constexpr std::string_view alter_sql =
    "SELECT format('ALTER DATABASE %I SET tapline.environment = %L', current_database(), $1::text)";

bool has_settings(pg::Session& session) {
    return level::may(session, "setting");
}

bool has_log(pg::Session& session) {
    return level::may(session, "revision_log");
}

Environment strict(std::string_view text) noexcept {
    return text == "dev"       ? Environment::dev
           : text == "staging" ? Environment::staging
                               : Environment::production;
}

std::optional<Environment> logged(pg::Session& session) {
    if (!has_log(session)) {
        return std::nullopt;
    }
    const pg::Result rows = session.run(logged_sql);
    return rows.empty() ? std::nullopt : std::optional(strict(rows[0].text(0)));
}

/// false: this role may not.
bool alter_database(pg::Session& session, Environment environment) {
    const pg::Result made = session.query(alter_sql, to_string(environment));
    try {
        session.run(made[0].text(0));
    } catch (const Error& error) {
        if (error.code() != "insufficient_privilege") {
            throw;
        }
        return false;
    }
    return true;
}

/// By ALTER DATABASE, else in the log. An older line there mustn't say otherwise. false: neither
/// could be had.
bool say(pg::Session& session, Environment environment) {
    const bool altered = alter_database(session, environment);
    const std::optional<Environment> before = logged(session);
    if (before == environment || (altered && !before)) {
        return true;
    }
    if (!has_log(session)) {
        return false;
    }
    session.query(log_sql, to_string(environment), "tapline-central");
    return true;
}

void keep_setting(pg::Session& session, Environment environment) {
    if (has_settings(session)) {
        session.query(keep_sql, to_string(environment));
    }
}

}  // namespace

std::string_view to_string(Environment environment) noexcept {
    switch (environment) {
        case Environment::dev:
            return "dev";
        case Environment::staging:
            return "staging";
        case Environment::production:
            break;
    }
    return "production";
}

Environment parse_environment(const std::string& text) {
    const Environment environment = strict(text);
    if (text != to_string(environment)) {
        throw Error(
            ErrorKind::usage,
            "environment",
            fmt::format("'{}' isn't a valid environment", printable(text, 40)),
            "one of: dev, staging, production"
        );
    }
    return environment;
}

FoundEnvironment environment_of(pg::Session& session) {
    if (has_settings(session)) {
        const pg::Result rows = session.run(setting_sql);
        if (!rows.empty()) {
            return {strict(rows[0].text(0)), "tapline.setting"};
        }
    }
    const pg::Result rows = session.run(server_sql);
    const bool of_database = !rows.empty() && rows[0].boolean(1);
    // Of an owner and a superuser the stricter one counts.
    if (const auto word = logged(session);
        word && (!of_database || *word >= strict(rows[0].text(0)))) {
        return {*word, "tapline.revision_log"};
    }
    if (rows.empty()) {
        return {};
    }
    return {strict(rows[0].text(0)), of_database ? "ALTER DATABASE" : "ALTER ROLE ALL"};
}

bool is_empty(pg::Session& session) {
    return session.run(empty_sql)[0].boolean(0);
}

void refuse_in_production(pg::Session& session, std::string_view doing, std::string_view instead) {
    const FoundEnvironment found = environment_of(session);
    if (found.environment != Environment::production) {
        return;
    }
    const std::string database(session.run("SELECT current_database()")[0].text(0));
    throw Error(
        ErrorKind::refused,
        "production",
        fmt::format(
            "the database {} is production{}: {} is allowed there only inside a change",
            database,
            found.source.empty() ? ", because no environment has been set" : "",
            doing
        ),
        fmt::format(
            "nothing was changed. {}; for a test database, run `tapline-central environment dev`",
            instead
        )
    );
}

std::string production_guard() {
    return fmt::format(
        "DO $tapline$\n"
        "DECLARE word text; own boolean; logged text;\n"
        "BEGIN\n"
        "    IF ({}) THEN RETURN; END IF;\n"
        "    IF to_regclass('tapline.setting') IS NOT NULL THEN\n"
        "        EXECUTE $asked${}$asked$ INTO word;\n"
        "    END IF;\n"
        "    IF word IS NULL THEN\n"
        "        SELECT found.word, found.own INTO word, own FROM ({}) AS found (word, own);\n"
        "        IF to_regclass('tapline.revision_log') IS NOT NULL THEN\n"
        "            EXECUTE $asked${}$asked$ INTO logged;\n"
        "        END IF;\n"
        "        IF own IS NOT TRUE OR word IN ('dev', 'staging') THEN\n"
        "            word := coalesce(logged, word);\n"
        "        END IF;\n"
        "    END IF;\n"
        "    IF coalesce(word, 'production') NOT IN ('dev', 'staging') THEN\n"
        "        RAISE EXCEPTION 'the database % is production: its schema changes only inside a "
        "change', "
        "current_database()\n"
        "            USING HINT = 'Nothing was changed. See tapline-central change --help.';\n"
        "    END IF;\n"
        "END $tapline$;\n",
        empty_sql,
        setting_sql,
        server_sql,
        logged_sql
    );
}

std::string mark_as_dev_script() {
    return fmt::format(
        "INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, "
        "duration_ms, system_user_name)\n"
        "SELECT 'environment', 'dev', 'stamp', 'done', '{{}}', 0, 'offline script'\n"
        "WHERE ({})\n"
        "    AND NOT EXISTS ({}) AND NOT EXISTS ({});\n",
        empty_sql,
        server_sql,
        logged_sql
    );
}

void mark_as_dev(pg::Session& session) {
    const FoundEnvironment found = environment_of(session);
    if (!found.source.empty() && found.environment != Environment::dev) {
        return;
    }
    if (found.source.empty()) {
        static_cast<void>(say(session, Environment::dev));
    }
    keep_setting(session, Environment::dev);
}

bool set_environment(pg::Session& session, Environment environment) {
    keep_setting(session, environment);
    if (!say(session, environment) && !has_settings(session)) {
        return false;
    }
    if (const FoundEnvironment found = environment_of(session); found.environment != environment) {
        const std::string database(session.run("SELECT quote_ident(current_database())")[0].text(0)
        );
        throw Error(
            ErrorKind::refused,
            "said_by_superuser",
            fmt::format(
                "{} stays {}: the environment is set by {}, which this role can't change",
                database,
                to_string(found.environment),
                found.source
            ),
            fmt::format(
                "as a superuser: ALTER DATABASE {} SET tapline.environment = '{}'",
                database,
                to_string(environment)
            )
        );
    }
    return true;
}

}  // namespace tapline::access
