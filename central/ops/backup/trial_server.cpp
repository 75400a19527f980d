#include "central/ops/backup/trial_server.hpp"

#include <cstdlib>

#include <fmt/format.h>

#include "central/db/pg/pool.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::backup {

namespace {

// -> its role; why it takes no copy, NULL: it does
constexpr std::string_view home_sql =
    "SELECT rolname, CASE WHEN pg_is_in_recovery() THEN 'it is a standby' "
    "WHEN NOT (rolcreatedb OR rolsuper) THEN format('%s may not create databases', rolname) END "
    "FROM pg_roles WHERE rolname = current_user";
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
constexpr std::string_view is_member_sql = "SELECT pg_has_role($1::name, 'MEMBER')";

/// Objects of the backup belong to them. Those that the server has already stay as they are.
void copy_roles(pg::Session& home, pg::Session& server) {
    const std::vector<std::string> known = pg::first_column(server.run(names_sql));
    const bool superuser = server.run(is_superuser_sql)[0].boolean(0);
    for (const pg::Row role : home.run(roles_sql)) {
        if (!has_item(known, role.text(0))) {
            server.run(role.text(superuser ? 1 : 2));
        }
    }
    if (!superuser) {
        return;
    }
    for (const pg::Row member : home.run(members_sql)) {
        if (!has_item(known, member.text(0))) {
            server.run(member.text(1));
        }
    }
}

/// Room for a whole database; /tmp is often memory.
std::filesystem::path roomy_directory() {
    const char* chosen = std::getenv("TMPDIR");
    return chosen == nullptr || *chosen == '\0' ? "/var/tmp" : chosen;
}

/// The copy will belong to it.
void refuse_stranger(pg::Session& server, const std::string& role) {
    if (!server.query(is_member_sql, role)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "no_trial_server",
            fmt::format("the role of --scratch-url may not create databases for {}", role),
            fmt::format(
                "as a superuser on that server, run: GRANT {} TO {}",
                role,
                server.run("SELECT quote_ident(current_user)")[0].text(0)
            )
        );
    }
}

[[noreturn]] void no_server(const std::string& why, const std::string& problem) {
    throw Error(
        ErrorKind::refused,
        "no_trial_server",
        fmt::format(
            "a backup is verified by restoring it, but no server can take the copy. The bar's "
            "server can't hold the copy: {}. A private server can't be used: {}",
            why,
            problem
        ),
        "name another server with --scratch-url, or let this role create databases: `ALTER ROLE … "
        "CREATEDB`"
    );
}

}  // namespace

TrialServer::TrialServer(
    const pg::ConnectOptions& home,
    const std::string& url,
    const std::function<void(const std::string& line)>& say
)
    : home_(home), place_{home} {
    pg::sweep_private_directories(roomy_directory());
    pg::Session session(home);
    const pg::Result found = session.run(home_sql);
    std::string why(found[0].text(1));
    if (why.empty() && session.is_pooled() && !pg::why_no_other_database(home).empty()) {
        why = "its pooler offers no other database";
    }
    if (url.empty() && why.empty()) {
        return;
    }
    place_.owner = found[0].text(0);
    const int major = session.server_version() / 10'000;
    place_.purpose = Purpose::elsewhere;
    place_.server.url = url;
    if (url.empty()) {
        const std::filesystem::path directory = roomy_directory();
        if (say) {
            say(fmt::format(
                "the copy goes to a private PostgreSQL in {}. The bar's server can't hold it: {}",
                directory.string(),
                why
            ));
        }
        try {
            private_.emplace(directory, std::to_string(major));
        } catch (const Error& error) {
            no_server(why, error.what());
        }
        place_.server.url = private_->url();
    }
    pg::Session server(place_.server);
    // Between versions only rows could be counted, and a step may use what the other doesn't know.
    if (const int there = server.server_version() / 10'000; there != major) {
        no_server(
            url.empty() ? why : "another server was named with --scratch-url or scratch_url",
            fmt::format("it has version {}, but the bar's database has version {}", there, major)
        );
    }
    copy_roles(session, server);
    refuse_stranger(server, place_.owner);
}

pg::ConnectOptions TrialServer::as_at_home(const catalog::ScratchDatabase& copy) const {
    pg::ConnectOptions options = pg::copy_settings(home_, copy.connect());
    if (!place_.owner.empty()) {
        options.role = place_.owner;
    }
    return options;
}

}  // namespace tapline::backup
