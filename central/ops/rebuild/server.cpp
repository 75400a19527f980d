#include "central/ops/rebuild/server.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/recovery/damaged_database.hpp"
#include "central/ops/backup/restore.hpp"
#include "common/error.hpp"
#include "common/system/child.hpp"

namespace tapline::rebuild {

namespace {

constexpr const char* server_hint =
    "start PostgreSQL, and run this with sudo. For a server on another machine, set DATABASE_URL "
    "to "
    "its superuser, and use sudo -E";

pg::ConnectOptions connect_to(const pg::DatabaseUrl& server, pg::ConnectOptions options) {
    options.url = server.url;
    try {
        options = pg::at_one_host(backup::reachable_database(options));
        const pg::Session session(options);
        return options;
    } catch (const Error& error) {
        throw Error(error.kind(), error.code(), error.what(), server_hint);
    }
}

}  // namespace

bool is_local(const pg::DatabaseUrl& server) {
    return std::ranges::all_of(server.hosts, [](const pg::Host& host) {
        return host.name.empty() || host.name.starts_with('/') || host.name == "localhost" ||
               host.name == "127.0.0.1" || host.name == "::1";
    });
}

pg::ConnectOptions reach_server(
    std::optional<pg::DatabaseUrl>& server, pg::ConnectOptions options, bool may_administer
) {
    if (!server && !may_administer) {
        throw Error(ErrorKind::usage, "no_database", "no database server is named", server_hint);
    }
    try {
        if (server) {
            return connect_to(*server, options);
        }
    } catch (const Error&) {
        if (!may_administer || !is_local(*server)) {
            throw;
        }
    }
    // This fails if the role exists, and the connection then tells whether it will do.
    std::ignore = run_tool(
        {"/usr/sbin/runuser", "-u", "postgres", "--", "createuser", "--superuser", "root"},
        std::chrono::minutes(1),
        4'096
    );
    const pg::DatabaseUrl local = pg::parse_database_url("postgresql:///postgres", "");
    options = connect_to(local, options);
    server = local;
    return options;
}

std::int64_t database_oid(pg::Session& session, const std::string& name) {
    const pg::Result found =
        session.query("SELECT oid::bigint FROM pg_database WHERE datname = $1", name);
    return found.empty() ? 0 : found[0].integer(0);
}

bool is_empty_server(pg::Session& session) {
    return session.boolean(
        "SELECT NOT EXISTS (SELECT FROM pg_database WHERE NOT datistemplate AND datname <> "
        "'postgres')"
    );
}

std::string damaged_name(pg::Session& session, const std::string& database) {
    const std::string first = settle::damaged_name_of(database);
    std::string name = first;
    for (int number = 2; database_oid(session, name) != 0; ++number) {
        name = fmt::format("{}_{}", first, number);
    }
    return name;
}

std::string find_missing_tables(pg::Session& session) {
    if (access::find_schema_obstacle(session)) {
        return {};  // it waits for `deploy`, and says so
    }
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    return fit ? "" : fit.error();
}

}  // namespace tapline::rebuild
