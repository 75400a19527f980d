#include "central/schema/revision/scratch_run.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/quote.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

constexpr const char* database_owner_variable = "tapline.database_owner";
constexpr const char* object_owner_variable = "tapline.object_owner";

// These are the names that central/schema/catalog/scratch.hpp gives.
constexpr std::string_view scratch_kind_sql = R"sql(
SELECT substring(current_database()::text FROM '^tapline_(scratch|restored)_[0-9]+_[0-9a-f]{12}$'),
    current_database()
)sql";
// The second column is true if the owner has tables and the current role has none.
constexpr std::string_view other_owner_sql = R"sql(
SELECT pg_get_userbyid(d.datdba), (
    SELECT coalesce(bool_or(c.relowner = d.datdba) AND NOT bool_or(pg_get_userbyid(c.relowner) = current_user), false)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.oid >= 16384 AND c.relkind = 'r' AND c.relname <> 'alembic_version' AND n.nspname <> 'tapline')
FROM pg_database d
WHERE d.datname = current_database() AND pg_get_userbyid(d.datdba) <> current_user AND pg_has_role(d.datdba, 'USAGE')
)sql";
// Returns this transaction's writes to the catalogs of the server and to those of databases, and
// the state of the live databases. A write of the second kind may concern only the scratch
// database. The last column counts the writes to this database's own catalogs.
constexpr std::string_view shared_writes_sql = R"sql(
WITH live AS (
    SELECT oid, datname, datdba, datacl, datconnlimit, datallowconn, datistemplate FROM pg_database
    WHERE datname !~ '^tapline_(scratch|restored)_' AND datname <> current_database()
), writes AS (
    SELECT name IN ('pg_database', 'pg_db_role_setting', 'pg_shdescription') AS of_database,
        pg_stat_get_xact_tuples_inserted(id) + pg_stat_get_xact_tuples_updated(id)
            + pg_stat_get_xact_tuples_deleted(id) AS n
    FROM unnest(ARRAY['pg_authid', 'pg_auth_members', 'pg_tablespace', 'pg_parameter_acl', 'pg_shseclabel',
        'pg_database', 'pg_db_role_setting', 'pg_shdescription']) AS name, to_regclass('pg_catalog.' || name) AS id
)
SELECT sum(n) FILTER (WHERE NOT of_database), sum(n) FILTER (WHERE of_database), ARRAY(
    SELECT d::text FROM live d
    UNION ALL SELECT s::text FROM pg_db_role_setting s
    WHERE s.setdatabase = 0 OR s.setdatabase IN (SELECT oid FROM live)
    UNION ALL SELECT c::text FROM pg_shdescription c
    WHERE c.classoid <> 'pg_database'::regclass OR c.objoid IN (SELECT oid FROM live)
    ORDER BY 1), (
    SELECT sum(pg_stat_get_xact_tuples_inserted(oid) + pg_stat_get_xact_tuples_updated(oid)
        + pg_stat_get_xact_tuples_deleted(oid))
    FROM pg_class WHERE oid < 16384 AND relkind = 'r' AND NOT relisshared)
FROM writes
)sql";

[[noreturn]] void refuse_in_rehearsal() {
    throw Error(
        ErrorKind::refused,
        "cluster_wide",
        "the statement changes roles, databases or the server, which would also affect the live "
        "database, although this run is only a trial",
        "run that statement by hand, then take it out of the revision or make it conditional "
        "(docs/reference/revision-file.md#roles)"
    );
}

/// The name in CREATE EXTENSION IF NOT EXISTS; empty for any other statement.
std::string optional_extension(const std::string& statement) {
    if (lower_case(statement).find("extension") == std::string::npos) {
        return {};
    }
    const sql::Tree tree = sql::Tree::parse(statement);
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    return node.is("CreateExtensionStmt") && node["if_not_exists"].flag() ? node["extname"].text()
                                                                          : "";
}

/// The statement passes in the live database if an administrator has installed the extension there.
Omission create_extension(
    pg::Session& session, const std::string& sql, const std::string& name, bool is_rehearsal
) {
    const std::string object = "extension " + sql::quote(name);
    if (pg::is_excluded_name(session, object)) {
        return {object + " is in schema.exclude"};
    }
    try {
        pg::Savepoint savepoint(session);
        session.run(sql);
        savepoint.release();
    } catch (const Error& error) {
        if (error.sqlstate() != pg::sqlstate::insufficient_privilege &&
            error.sqlstate() != pg::sqlstate::feature_not_supported) {
            throw;
        }
        const pg::Result role = session.run(
            "SELECT current_user FROM pg_roles WHERE rolname = session_user AND rolname <> "
            "current_user AND rolsuper"
        );
        if (role.empty() || error.sqlstate() != pg::sqlstate::insufficient_privilege ||
            is_rehearsal) {
            throw Error(
                error.kind(),
                error.code(),
                error.what(),
                fmt::format(
                    "a scratch database lacks the live one's extensions. If the schema doesn't use "
                    "this one, add '{}' to `exclude` under [schema] in central.toml "
                    "(docs/reference/hosted.md)",
                    object
                ),
                error.sqlstate()
            );
        }
        // On a private server, we are the administrator.
        session.run("SET LOCAL ROLE NONE");
        session.run(sql);
        session.query("SELECT set_config('role', $1, true)", role[0].text(0));
    }
    return {};
}

enum class Skippable { no, write, grant };

Skippable skippable_as(const std::string& statement) {
    const sql::Tree tree = sql::Tree::parse(statement);
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    if (node.is("InsertStmt") || node.is("UpdateStmt") || node.is("DeleteStmt") ||
        node.is("MergeStmt")) {
        return Skippable::write;
    }
    return node.is("GrantStmt") ? Skippable::grant : Skippable::no;
}

}  // namespace

bool depends_on_contents(const Error& error) {
    // Violated constraints, bad values, raised exceptions, and unknown objects of several kinds.
    constexpr std::string_view prefixes[] = {
        "21", "22", "23", "P0", "3F000", "42P01", "42703", "42704", "42883"};
    return std::ranges::any_of(prefixes, [&error](std::string_view prefix) {
        return error.sqlstate().starts_with(prefix);
    });
}

void inherit_database_owner(pg::Session& source, pg::ConnectOptions& scratch) {
    for (const pg::Row row : source.run(other_owner_sql)) {
        scratch.variables[database_owner_variable] = row.text(0);
        scratch.variables[object_owner_variable] = row.boolean(1) ? row.text(0) : "";
    }
}

ScratchRun::ScratchRun(pg::Session& session, const Lineage& lineage) : session_(session) {
    const std::string kind(session_.run(scratch_kind_sql)[0].text(0));
    if (kind != "scratch") {
        database_ = kind.empty() ? Database::live : Database::rehearsal;
        return;
    }
    database_ = Database::schema;
    roles_ = read_role_history(lineage);
    std::erase_if(roles_.final_names, [&](const auto& role) {
        return !session_.query("SELECT FROM pg_roles WHERE rolname = $1", role.first).empty();
    });
    if (roles_.sets_role) {
        adopt_owner();
    }
}

/// After SET ROLE to the owner of the live database, a revision needs the owner's rights here too.
void ScratchRun::adopt_owner() {
    const std::string owner = session_.variable(database_owner_variable);
    if (owner.empty()) {
        return;
    }
    session_.run(fmt::format(
        "ALTER DATABASE {} OWNER TO {}",
        session_.run(scratch_kind_sql)[0].text(1),
        pg::quote_name(owner)
    ));
    object_owner_ = session_.variable(object_owner_variable);
}

Omission ScratchRun::run(const std::string& sql, bool skips_failing_writes) {
    const Skippable kind =
        skips_failing_writes && database_ == Database::schema ? skippable_as(sql) : Skippable::no;
    if (kind == Skippable::no) {
        return run_statement(sql);
    }
    try {
        pg::Savepoint savepoint(session_);
        Omission omission = run_statement(sql);
        savepoint.release();
        return omission;
    } catch (const Error& error) {
        // A baseline has the grants that an administrator made on the members of extensions.
        if (kind == Skippable::grant ? error.sqlstate() != pg::sqlstate::insufficient_privilege
                                     : !depends_on_contents(error)) {
            throw;
        }
        return {split_at(error.what(), '\n').front(), failed_write_severity};
    }
}

Omission ScratchRun::run_statement(const std::string& sql) {
    if (database_ == Database::live) {
        session_.run(sql);
        return {};
    }
    if (const std::string extension = optional_extension(sql); !extension.empty()) {
        return create_extension(session_, sql, extension, database_ == Database::rehearsal);
    }
    const bool rehearsal = database_ == Database::rehearsal;
    const Reach reach = reach_of(sql);
    if (rehearsal && reach == Reach::server) {
        refuse_in_rehearsal();
    }
    const bool unchanged = rehearsal || (reach == Reach::database && roles_.final_names.empty());
    const std::string local = unchanged ? sql : without_cluster_wide(sql, roles_);
    if (reach != Reach::unknown) {
        session_.run(local);
    } else if (Omission omission = run_confined(local); !omission.message.empty()) {
        if (rehearsal) {
            refuse_in_rehearsal();
        }
        return omission;
    }
    if (local == sql) {
        return {};
    }
    return {"changes to roles, databases or the server aren't tried in a scratch database"};
}

Omission ScratchRun::run_confined(const std::string& sql) {
    constexpr pg::Statement shared_writes{"shared_writes", shared_writes_sql};
    const pg::Result before = session_.exec(shared_writes);
    pg::Savepoint savepoint(session_);
    session_.run(sql);
    const pg::Result after = session_.exec(shared_writes);
    const auto differs = [&](int column) {
        return before[0].text(column) != after[0].text(column);
    };
    if (differs(0) || (differs(1) && differs(2))) {
        savepoint.rollback();
        return {
            "the whole statement was undone in the scratch database, because it changed roles, "
            "databases or the server",
            differs(3) ? undone_severity : "SKIPPED"};
    }
    savepoint.release();
    return {};
}

}  // namespace tapline::revision
