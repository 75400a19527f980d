#include "central/schema/catalog/scratch_server.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/private_server.hpp"
#include "central/db/pg/process.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/pg/url.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view scratch_obstacle_sql = R"sql(
SELECT CASE WHEN pg_is_in_recovery() THEN 'it is a standby'
    WHEN current_setting('transaction_read_only')::boolean THEN 'it is read-only'
    WHEN NOT (rolcreatedb OR rolsuper) THEN format('%s may not create databases', rolname) END
FROM pg_roles WHERE rolname = current_user
)sql";
constexpr std::string_view may_enter_postgres_sql = R"sql(
SELECT FROM pg_database WHERE datname = 'postgres' AND datname <> current_database() AND has_database_privilege(oid, 'CONNECT')
)sql";
constexpr std::string_view is_superuser_sql =
    "SELECT rolsuper FROM pg_roles WHERE rolname = current_user";
constexpr std::string_view names_sql = "SELECT rolname FROM pg_roles";
// -> name, the role as it is, the same without what only a superuser may give
constexpr std::string_view roles_sql = R"sql(
SELECT rolname, format('CREATE ROLE %I%s%s%s%s%s', rolname, CASE WHEN rolsuper THEN ' SUPERUSER' ELSE '' END,
        CASE WHEN rolinherit THEN '' ELSE ' NOINHERIT' END, CASE WHEN rolcreaterole THEN ' CREATEROLE' ELSE '' END,
        CASE WHEN rolcreatedb THEN ' CREATEDB' ELSE '' END, CASE WHEN rolbypassrls THEN ' BYPASSRLS' ELSE '' END),
    format('CREATE ROLE %1$I%2$s; GRANT %1$I TO CURRENT_USER', rolname, CASE WHEN rolcreatedb THEN ' CREATEDB' ELSE '' END)
FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY 1
)sql";
// -> the member, its membership. From 16 on who made a role has it with ADMIN OPTION, and that
// alone.
constexpr std::string_view members_sql = R"sql(
SELECT m.rolname, format('GRANT %I TO %I', r.rolname, m.rolname) || CASE WHEN j ? 'set_option'
        THEN format(' WITH ADMIN %s, INHERIT %s, SET %s', j->>'admin_option', j->>'inherit_option', j->>'set_option')
        WHEN a.admin_option THEN ' WITH ADMIN OPTION' ELSE '' END
FROM pg_auth_members a JOIN pg_roles r ON r.oid = a.roleid JOIN pg_roles m ON m.oid = a.member, to_jsonb(a) AS j ORDER BY 1, 2
)sql";

}  // namespace

std::optional<pg::ConnectOptions> maintenance_database(
    pg::Session& session, pg::ConnectOptions connect
) {
    if (session.run(may_enter_postgres_sql).empty()) {
        return std::nullopt;
    }
    connect.url = pg::with_database(connect.url, "postgres");
    connect.idle.reset();
    try {
        const pg::Session admitted(connect);
        return connect;
    } catch (const Error&) {
        return std::nullopt;
    }
}

std::string why_no_scratch(const pg::ConnectOptions& home) {
    pg::Session session(home);
    std::string why(session.run(scratch_obstacle_sql)[0].text(0));
    if (!why.empty() || maintenance_database(session, home)) {
        return why;
    }
    // Only an attempt shows whether pg_hba.conf or a pooler admits the role to a new database.
    const ScratchDatabase trial(home, scratch_restored);
    try {
        const pg::Session admitted(trial.connect());
        return {};
    } catch (const Error& refusal) {
        return fmt::format(
            "no other database can be entered ({})", printable_message(refusal.what())
        );
    }
}

bool has_scratch_server(const pg::ConnectOptions& home) {
    return has_private_server(home) || why_no_scratch(home).empty();
}

bool has_private_server(const pg::ConnectOptions& home) {
    const int major = pg::Session(home).server_version() / 10'000;
    try {
        static_cast<void>(pg::postgres_programs(std::to_string(major)));
        return true;
    } catch (const Error&) {
        return false;
    }
}

std::filesystem::path private_server_parent() {
    const char* chosen = std::getenv("TMPDIR");
    return chosen == nullptr || *chosen == '\0' ? "/var/tmp" : chosen;
}

std::string private_server_url(int major, const std::string& why) {
    // A change needs several scratch databases, and starting a server takes seconds.
    static std::map<int, pg::PrivateServer> servers;
    try {
        return servers.try_emplace(major, private_server_parent(), std::to_string(major))
            .first->second.url();
    } catch (const Error& error) {
        throw Error(
            ErrorKind::refused,
            "scratch_database",
            fmt::format(
                "the bar's server can't hold a scratch database: {}. A private server can't be "
                "used: {}",
                why,
                error.what()
            ),
            error.hint() + "; or connect to the primary as a role with CREATEDB"
        );
    }
}

void copy_roles(pg::Session& home, pg::Session& server) {
    const std::vector<std::string> known = pg::first_column(server.run(names_sql));
    const bool superuser = server.run(is_superuser_sql)[0].boolean(0);
    for (const pg::Row role : home.run(roles_sql)) {
        if (!std::ranges::contains(known, role.text(0))) {
            server.run(role.text(superuser ? 1 : 2));
        }
    }
    if (!superuser) {
        return;
    }
    for (const pg::Row member : home.run(members_sql)) {
        if (!std::ranges::contains(known, member.text(0))) {
            server.run(member.text(1));
        }
    }
}

}  // namespace tapline::catalog
