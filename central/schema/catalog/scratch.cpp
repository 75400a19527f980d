#include "central/schema/catalog/scratch.hpp"

#include <fmt/format.h>

#include "central/db/pg/drop_database.hpp"
#include "central/db/pg/idle_connections.hpp"
#include "central/db/pg/quote.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/pg/url.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "common/error.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view no_privilege = "42501";
constexpr std::string_view unknown_locale = "42809";

// Letters and digits only.
constexpr std::string_view name_sql = R"sql(
SELECT $1 || '_' || extract(epoch FROM now())::bigint || '_'
    || substr(replace(gen_random_uuid()::text, '-', ''), 1, 12)
)sql";
// The column is daticulocale before PostgreSQL 17, which has a provider of its own besides.
constexpr std::string_view locale_sql = R"sql(
SELECT format('ENCODING %L LC_COLLATE %L LC_CTYPE %L', pg_encoding_to_char(d.encoding), d.datcollate, d.datctype)
    || CASE coalesce(j->>'datlocprovider', 'c') WHEN 'c' THEN ''
        WHEN 'i' THEN format(' LOCALE_PROVIDER icu ICU_LOCALE %L', coalesce(j->>'datlocale', j->>'daticulocale'))
        ELSE format(' LOCALE_PROVIDER builtin BUILTIN_LOCALE %L', j->>'datlocale')
    END
FROM pg_database d, to_jsonb(d) AS j WHERE d.datname = current_database()
)sql";
constexpr std::string_view leftovers_sql = R"sql(
SELECT datname FROM pg_database
WHERE datname ~ ('^' || $2 || '_[0-9]{9,11}_[0-9a-f]{12}$')
    AND split_part(datname, '_', 3)::bigint + $1 < extract(epoch FROM now())
    AND pg_has_role(datdba, 'USAGE')
)sql";
constexpr std::string_view server_identity_sql = R"sql(
SELECT ROW(pg_postmaster_start_time(), session_user, current_user, ARRAY(SELECT rolname FROM pg_roles ORDER BY 1))
)sql";

void sweep_left_databases(pg::Session& session, const ScratchKind& kind) {
    const pg::Result old =
        session.query(leftovers_sql, static_cast<std::int64_t>(kind.lifetime.count()), kind.prefix);
    for (const pg::Row row : old) {
        const std::string name(row.text(0));
        try {
            pg::drop_database(session, name);
        } catch (const Error& error) {
            fmt::print(
                stderr,
                "database {} is left over from an earlier trial and can't be dropped ({}): drop it "
                "by hand\n",
                name,
                error.what()
            );
        }
    }
}

}  // namespace

std::string read_locale(pg::Session& session) {
    return std::string(session.run(locale_sql)[0].text(0));
}

std::string describe_scratch_origin(const pg::ConnectOptions& server) {
    pg::ConnectOptions scratch = server;
    scratch.variables.merge(pg::read_database_settings(server));
    pg::Session session(server);
    revision::inherit_database_owner(session, scratch);
    std::string text = std::string(session.run(server_identity_sql)[0].text(0));
    text += read_locale(session);
    for (const auto& [name, value] : scratch.variables) {
        text += fmt::format("\n{}={}", name, value);
    }
    return text;
}

ScratchDatabase::ScratchDatabase(const pg::ConnectOptions& home, Placement placement)
    : server_(home) {
    const std::string why =
        placement == Placement::anywhere ? why_no_scratch(home) : "this role lacks a right there";
    pg::Session live(home);
    std::string role;
    if (!why.empty()) {
        role = live.run("SELECT current_user")[0].text(0);
        server_.url = private_server_url(live.server_version() / 10'000, why);
        server_.role.clear();
        pg::Session server(server_);
        copy_roles(live, server);
    }
    create(scratch_schema, read_locale(live), role);
    try {
        connect_ = pg::copy_settings(home, connect_);
        revision::inherit_database_owner(live, connect_);
    } catch (const Error&) {
        pg::Session server(server_);
        pg::drop_database(server, name_);
        throw;
    }
    connect_.role = role.empty() ? connect_.role : role;
}

ScratchDatabase::ScratchDatabase(
    pg::ConnectOptions server,
    const ScratchKind& kind,
    const std::string& locale,
    const std::string& owner
)
    : server_(std::move(server)) {
    create(kind, locale, owner);
}

void ScratchDatabase::create(
    const ScratchKind& kind, const std::string& locale, const std::string& owner
) {
    connect_ = pg::at_one_host(server_);
    pg::Session session(connect_);
    sweep_left_databases(session, kind);
    const std::string name(session.query(name_sql, kind.prefix)[0].text(0));
    const auto create_with = [&](std::string options) {
        // Without a provider the database would get that of template0, which may be ICU.
        if (session.server_version() >= 150'000 &&
            options.find("LOCALE_PROVIDER") == options.npos) {
            options += " LOCALE_PROVIDER libc";
        }
        options += owner.empty() ? "" : " OWNER " + pg::quote_name(owner);
        session.run(fmt::format("CREATE DATABASE {} TEMPLATE template0 {}", name, options));
    };
    try {
        create_with(locale.empty() ? read_locale(session) : locale);
    } catch (const Error& error) {
        if (error.sqlstate() == no_privilege) {
            throw Error(
                ErrorKind::refused,
                "scratch_database",
                "this role may not create databases, but a trial needs a scratch database",
                "connect as a role that may create databases (ALTER ROLE … CREATEDB)",
                error.sqlstate()
            );
        }
        if (owner.empty() || error.sqlstate() != unknown_locale) {
            throw;
        }
        // "ENCODING 'UTF8' LC_COLLATE …". What is a letter stays so: a CHECK may ask.
        const std::string encoding = locale.substr(0, locale.find(" LC_"));
        const bool utf8 = encoding.find("UTF8") != std::string::npos;
        create_with(encoding + (utf8 ? " LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'" : " LOCALE 'C'"));
    }
    name_ = name;
    connect_.url = pg::with_database(connect_.url, name_);
}

ScratchDatabase::~ScratchDatabase() {
    if (name_.empty()) {
        return;
    }
    try {
        pg::close_idle_connections(connect_);
        pg::Session session(server_);
        pg::drop_database(session, name_);
    } catch (const Error& error) {
        fmt::print(
            stderr,
            "database {} couldn't be dropped ({}); a later run drops it\n",
            name_,
            error.what()
        );
    }
}

}  // namespace tapline::catalog
