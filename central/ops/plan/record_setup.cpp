#include "central/ops/plan/record_setup.hpp"

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/pg/url.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace {

constexpr std::int64_t shared_records_format = 1;

// Anybody with CREATEDB could take the name and forge approvals, so the owner must be a role that
// can change the bar's schema anyway. Returns: exists, trusted, may create, owner.
constexpr std::string_view records_owner_sql = R"sql(
SELECT r.oid IS NOT NULL,
    has_database_privilege(owner, d.oid, 'CREATE') OR pg_has_role(owner, d.datdba, 'MEMBER') OR EXISTS (
        SELECT FROM pg_namespace WHERE nspname = 'tapline' AND pg_has_role(owner, nspowner, 'MEMBER')),
    me.rolcreatedb OR me.rolsuper, pg_get_userbyid(owner)
FROM pg_database d JOIN pg_roles me ON me.rolname = current_user LEFT JOIN pg_database r ON r.datname = $1,
    coalesce(r.datdba, CASE WHEN pg_has_role(d.datdba, 'USAGE') THEN d.datdba ELSE me.oid END) AS owner
WHERE d.datname = current_database()
)sql";
constexpr std::string_view records_state_sql =
    "SELECT EXISTS (SELECT FROM pg_tables WHERE (schemaname, tablename) = ('public', 'lease')), "
    "pg_has_role('pg_database_owner', 'USAGE') AND NOT pg_is_in_recovery()";
constexpr std::string_view records_setup_sql =
    "SET LOCAL idle_in_transaction_session_timeout = '10s'; SET LOCAL lock_timeout = '15s'; "
    "SET LOCAL ROLE pg_database_owner; SELECT pg_advisory_xact_lock(1)";
constexpr std::string_view records_schema_sql = R"sql(
CREATE TABLE public.event (
    origin text CHECK (origin ~ '^[0-9a-f]{12}$'), change_id text CHECK (change_id ~ '^c[0-9]{4,8}$'),
    n bigint CHECK (n > 0), line text NOT NULL, PRIMARY KEY (origin, change_id, n));
CREATE TABLE public.file (
    origin text, change_id text, name text, digest text, content bytea NOT NULL,
    PRIMARY KEY (origin, change_id, name, digest));
CREATE TABLE public.lease (
    format int PRIMARY KEY, token uuid, place text, backend_pid int,
    expires_at timestamptz, verb text, who text, since text, pid bigint, change_id text);
INSERT INTO public.lease (format) VALUES (1)
)sql";
constexpr std::string_view readable_role_lists_sql = R"sql(
SELECT c.relname, has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'tapline' AND c.relname IN ('maintainer', 'granted_role')
)sql";
constexpr std::string_view schema_changers_sql = R"sql(
SELECT rolname::text FROM pg_roles r WHERE NOT rolsuper AND (has_database_privilege(r.oid, current_database(), 'CREATE')
    OR r.oid IN (SELECT nspowner FROM pg_namespace WHERE nspname = 'tapline'))
)sql";
// $1 the roles that may append -> the statements that are missing.
constexpr std::string_view records_grants_sql = R"sql(
SELECT string_agg(format(CASE WHEN wanted
    THEN 'GRANT SELECT, INSERT ON public.event, public.file TO %1$I; GRANT SELECT, UPDATE ON public.lease TO %1$I'
    ELSE 'REVOKE ALL ON public.event, public.file, public.lease FROM %1$I' END, rolname), '; ')
FROM (SELECT r.rolname, r.rolname = ANY($1::text[]) AS wanted,
        r.oid IN (SELECT grantee FROM aclexplode(c.relacl) WHERE privilege_type = 'INSERT') AS granted
    FROM pg_roles r, pg_class c WHERE c.oid = 'public.event'::regclass AND r.oid <> c.relowner) AS roles
WHERE wanted <> granted
)sql";

Error not_shared_error(const std::string& name) {
    return {
        ErrorKind::refused,
        "records_not_shared",
        fmt::format("the database {} for shared change records isn't set up", printable(name)),
        "one central works without it. For several, run `tapline-central change sync` as the owner "
        "of the bar's database, with CREATEDB"};
}

Error unavailable_error(const std::string& name, const std::string& why) {
    return {
        ErrorKind::refused,
        "records_unavailable",
        fmt::format("the shared change records in {} can't be used: {}", printable(name), why),
        "pg_hba.conf and any pooler must admit this role to that database. Then run "
        "`tapline-central change sync` as the owner of the bar's database"};
}

void create_record_database(pg::Session& live, const std::string& name, std::string_view owner) {
    try {
        live.run(fmt::format(
            "CREATE DATABASE {} OWNER {} TEMPLATE template0 ENCODING 'UTF8' LOCALE 'C' "
            "LOCALE_PROVIDER libc",
            pg::quote_name(name),
            pg::quote_name(owner)
        ));
    } catch (const Error& error) {
        // These two mean that another central was faster.
        if (error.sqlstate() != pg::sqlstate::duplicate_database &&
            error.sqlstate() != pg::sqlstate::unique_violation) {
            throw;
        }
    }
    test_stop_at("records.created");
}

/// Whoever may change the schema or approve on the page may append.
void update_record_grants(pg::Session& live, pg::Session& records) {
    std::string roles_sql(schema_changers_sql);
    for (const pg::Row list : live.run(readable_role_lists_sql)) {
        if (!list.boolean(1)) {
            return;
        }
        roles_sql += list.text(0) == "maintainer"
                         ? " UNION SELECT role FROM tapline.maintainer WHERE removed_at IS NULL"
                         : " UNION SELECT role FROM tapline.granted_role WHERE kind = 'page'";
    }
    pg::Result roles;
    try {
        roles = live.run("SET LOCAL lock_timeout = '100ms'; SELECT ARRAY(" + roles_sql + ")");
    } catch (const Error& error) {
        // A running change may have locked the lists; the next command catches up.
        if (error.kind() == ErrorKind::pg) {
            return;
        }
        throw;
    }
    const pg::Result missing = records.query(records_grants_sql, roles[0].text(0));
    if (!missing[0].is_null(0)) {
        pg::Transaction transaction(records, records_setup_sql);
        records.run(missing[0].text(0));
        transaction.commit();
    }
}

void prepare_records(pg::Session& live, pg::Session& records, const std::string& name) {
    const pg::Result state = records.run(records_state_sql);
    const bool is_owner = state[0].boolean(1);
    if (!state[0].boolean(0)) {
        if (!is_owner) {
            throw not_shared_error(name);
        }
        pg::Transaction transaction(records, records_setup_sql);
        if (!records.run(records_state_sql)[0].boolean(0)) {
            records.run(records_schema_sql);
        }
        transaction.commit();
    }
    const pg::Result format = records.run("SELECT coalesce(max(format), 0) FROM public.lease");
    if (format[0].integer(0) != shared_records_format) {
        throw Error(
            ErrorKind::refused,
            "records_format",
            fmt::format("{} has the unknown format {}", printable(name), format[0].text(0)),
            "upgrade tapline-central on this machine"
        );
    }
    if (is_owner) {
        update_record_grants(live, records);
    }
}

}  // namespace

std::string record_database_name(const std::string& database) {
    const std::string suffix = "_tapline_changes";
    constexpr std::size_t max_name_bytes = 63;
    if (database.size() + suffix.size() <= max_name_bytes) {
        return database + suffix;
    }
    const std::string hash = "_" + to_hex(sha256(database)).substr(0, 8);
    return utf8_prefix(database, max_name_bytes - suffix.size() - hash.size()) + hash + suffix;
}

pg::Session connect_to_records(const pg::ConnectOptions& connect, const std::string& database) {
    pg::ConnectOptions options = pg::at_one_host(connect);
    options.url = pg::with_database(options.url, record_database_name(database));
    options.application_name = "tapline records";
    return pg::Session(options);
}

pg::Session open_record_database(
    pg::Session& live, const pg::ConnectOptions& connect, bool create
) {
    const std::string database(live.run("SELECT current_database()")[0].text(0));
    const std::string name = record_database_name(database);
    const pg::Result found = live.query(records_owner_sql, name);
    const bool exists = found[0].boolean(0);
    const bool trusted = found[0].boolean(1);
    const std::string owner(found[0].text(3));
    if (!exists && !(create && trusted && found[0].boolean(2))) {
        throw not_shared_error(name);
    }
    if (!trusted) {
        throw Error(
            ErrorKind::refused,
            "records_unavailable",
            printable(fmt::format("{} belongs to {}, who may not change {}", name, owner, database)
            ),
            "if you trust its records, give it to the owner of the bar's database; else drop it"
        );
    }
    try {
        if (!exists) {
            create_record_database(live, name, owner);
        }
        pg::Session records = connect_to_records(connect, database);
        prepare_records(live, records, name);
        return records;
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::refused || !live.is_alive()) {
            throw;
        }
        const std::string why = error.what();
        throw unavailable_error(name, printable(why.substr(0, why.find('\n')), 400));
    }
}

}  // namespace tapline::change
