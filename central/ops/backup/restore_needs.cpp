#include "central/ops/backup/restore_needs.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/backup/dump_contents.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/backup/take.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::backup {

namespace {

constexpr std::string_view restoring_role_sql = R"sql(
SELECT quote_ident(rolname), rolsuper, rolsuper OR rolcreatedb, rolsuper OR rolcreaterole
FROM pg_roles WHERE rolname = current_user
)sql";
// The restoring role owns the new database. $2 is the privilege that lets it give objects away.
constexpr std::string_view role_state_sql = R"sql(
SELECT rolname = 'pg_database_owner' OR pg_has_role(oid, $2), rolsuper FROM pg_roles WHERE rolname = $1
)sql";
constexpr std::string_view extension_needs_superuser_sql = R"sql(
SELECT v.superuser AND NOT v.trusted FROM pg_available_extensions e
JOIN pg_available_extension_versions v ON v.name = e.name AND v.version = e.default_version WHERE e.name = $1
)sql";
constexpr std::string_view system_collation_sql =
    "SELECT FROM pg_collation WHERE collname = $1 AND collnamespace = 'pg_catalog'::regnamespace";
constexpr std::string_view may_use_tablespace_sql =
    "SELECT has_tablespace_privilege(oid, 'CREATE') OR spcname = 'pg_default' FROM pg_tablespace "
    "WHERE spcname = $1";

class NeedFinder {
  public:
    NeedFinder(const Manifest& manifest, const pg::ConnectOptions& server)
        : manifest_(manifest),
          server_(server),
          session_(server),
          major_(session_.server_version() / 10'000) {}

    std::vector<RestoreNeed> find(const Store& store) {
        check_server();
        read_script(store);
        for (const DumpStatement& create :
             parse_dump_script("CREATE DATABASE restored " + manifest_.locale)) {
            check_locales(create);
        }
        // Owners come first, because a role is reported once and an owner needs more.
        for (const DumpStatement& statement : script_) {
            check_role(statement.owner, true, Effect::blocks);
        }
        for (const DumpStatement& statement : script_) {
            for (const std::string& role : statement.roles) {
                check_role(role, false, Effect::blocks);
            }
            check_locales(statement);
            check_extension(statement.extension);
            check_tablespace(statement.tablespace);
        }
        check_properties();
        if (!is_superuser_ && can_try_) {
            try_schema();
        }
        return needs_;
    }

  private:
    using Kind = RestoreNeed::Kind;
    using Effect = RestoreNeed::Effect;

    void add(
        Kind kind,
        const std::string& name,
        const std::string& problem,
        const std::string& remedy,
        Effect effect = Effect::blocks
    ) {
        needs_.push_back({kind, name, problem, remedy, effect});
    }

    bool is_unchecked(Kind kind, const std::string& name) {
        return !name.empty() && checked_.emplace(kind, name).second;
    }

    [[nodiscard]] bool is_blocked_by(Kind kind, const std::string& name) const {
        return std::ranges::any_of(needs_, [&](const RestoreNeed& need) {
            return need.kind == kind && need.name == name && need.effect == Effect::blocks;
        });
    }

    [[nodiscard]] std::string superuser_remedy() const {
        return fmt::format(
            "if the bar doesn't need these objects, name them in schema.exclude and take a new "
            "backup; "
            "otherwise restore as a superuser, or run ALTER ROLE {} SUPERUSER before the restore "
            "and "
            "NOSUPERUSER after it",
            user_
        );
    }

    void check_server() {
        const pg::Result role = session_.run(restoring_role_sql);
        user_ = role[0].text(0);
        is_superuser_ = role[0].boolean(1);
        may_create_roles_ = role[0].boolean(3);
        if (!role[0].boolean(2)) {
            const std::string remedy = fmt::format("ALTER ROLE {} CREATEDB;", user_);
            add(Kind::createdb, "", user_ + " may not create databases", remedy);
        }
        if (session_.boolean("SELECT pg_is_in_recovery()")) {
            add(Kind::server, "", "this server is a standby", "connect to the primary");
        } else if (const std::string why = needs_.empty() ? catalog::why_no_scratch(server_) : "";
                   !why.empty()) {
            add(Kind::server, "", why, "connect directly, as a role that may enter new databases");
        }
        can_try_ = needs_.empty();
    }

    /// Returns the failure if that version's pg_restore is missing or can't read the dump.
    std::optional<Error> read_script_with(const Store& store, int major, bool to_restore) {
        try {
            const auto programs = pg::client_programs(major, to_restore);
            const auto dump = store.dump(manifest_.id);
            std::vector<std::string> options{"--schema-only"};
            const FileDescriptor list = select_contents(programs, dump, manifest_, {}, options);
            script_ = parse_dump_script(read_dump(programs, dump, options));
            return std::nullopt;
        } catch (const Error& error) {
            if (error.code() != "no_postgresql" && error.code() != "program_failed") {
                throw;
            }
            return error;
        }
    }

    void read_script(const Store& store) {
        const auto failure = read_script_with(store, major_, true);
        if (const int wanted = manifest_.server_major; major_ < wanted) {
            add(Kind::server,
                "",
                fmt::format(
                    "the backup is of PostgreSQL {}, but this server runs {}", wanted, major_
                ),
                fmt::format("use a newer server: apt install postgresql-{}", wanted),
                failure ? Effect::blocks : Effect::left_out);
        } else if (failure) {
            add(Kind::programs, "", failure->what(), failure->hint());
        }
        // Another version's program can still tell what else is missing.
        if (failure && read_script_with(store, manifest_.server_major, false)) {
            needs_.back().problem += ", so the dump's contents weren't checked";
        }
    }

    void check_role(const std::string& role, bool is_owner, Effect effect) {
        if (!is_unchecked(Kind::role, role)) {
            return;
        }
        const std::string name = sql::quote(role);
        const std::string grant = fmt::format("GRANT {} TO {};", name, user_);
        const pg::Result found =
            session_.query(role_state_sql, role, major_ < 16 ? "MEMBER" : "SET");
        if (found.empty()) {
            add(Kind::role,
                role,
                fmt::format("the role {} doesn't exist", name),
                fmt::format(
                    "CREATE ROLE {};{}", name, is_owner && !is_superuser_ ? " " + grant : ""
                ),
                may_create_roles_ ? Effect::created : effect);
        } else if (is_owner && !found[0].boolean(0)) {
            add(Kind::right,
                role,
                fmt::format("{} owns objects, and {} isn't a member of it", name, user_),
                found[0].boolean(1) ? superuser_remedy() : grant,
                effect);
        }
    }

    void check_locale(const std::string& locale, Effect effect) {
        // Any role may ask this way, also on a standby.
        if (is_unchecked(Kind::locale, locale) &&
            use_restore_settings(session_, {{"lc_time", locale}}).empty()) {
            add(Kind::locale,
                locale,
                fmt::format("the locale {} isn't installed", locale),
                "on the database's machine, run apt install locales-all and restart PostgreSQL",
                effect);
        }
    }

    void check_locales(const DumpStatement& statement) {
        for (const std::string& locale : statement.locales) {
            check_locale(locale, Effect::blocks);
        }
        if (statement.uses_icu && is_unchecked(Kind::locale, "ICU") &&
            session_.query(system_collation_sql, "und-x-icu").empty()) {
            add(Kind::locale, "ICU", "this server was built without ICU", "use Debian's PostgreSQL"
            );
        }
        for (const std::string& name : statement.collations) {
            if (is_unchecked(Kind::collation, name) &&
                session_.query(system_collation_sql, name).empty()) {
                add(Kind::collation,
                    name,
                    fmt::format("the collation {} doesn't exist", sql::quote(name)),
                    "run apt install locales-all, then import its collations as "
                    "docs/reference/backups.md#what-a-restore-needs shows");
            }
        }
    }

    void add_extension(const std::string& name, bool is_installed) {
        const bool is_optional = can_leave_out(script_, name);
        const std::string install = fmt::format(
            "install it on the database's machine; apt search 'postgresql-{}.*{}' finds packages",
            major_,
            name
        );
        const std::string create =
            is_optional ? fmt::format("afterwards, run CREATE EXTENSION {}; as one", name)
                        : superuser_remedy();
        add(Kind::extension,
            name,
            is_installed ? "only a superuser may create the extension " + name
                         : fmt::format("the extension {} isn't installed", name),
            is_installed ? create : install,
            is_optional ? Effect::left_out : Effect::blocks);
    }

    void check_extension(const std::string& name) {
        if (!is_unchecked(Kind::extension, name)) {
            return;
        }
        const pg::Result found = session_.query(extension_needs_superuser_sql, name);
        if (found.empty() || (found[0].boolean(0) && !is_superuser_ && !can_try_)) {
            add_extension(name, !found.empty());
        }
    }

    void check_tablespace(const std::string& tablespace) {
        if (!is_unchecked(Kind::tablespace, tablespace)) {
            return;
        }
        const std::string name = sql::quote(tablespace);
        const pg::Result found = session_.query(may_use_tablespace_sql, tablespace);
        if (found.empty()) {
            add(Kind::tablespace,
                tablespace,
                fmt::format("the tablespace {} doesn't exist", name),
                fmt::format("CREATE TABLESPACE {} OWNER {} LOCATION 'DIRECTORY';", name, user_));
        } else if (!found[0].boolean(0)) {
            add(Kind::tablespace,
                tablespace,
                fmt::format("{} may not use the tablespace {}", user_, name),
                fmt::format("GRANT CREATE ON TABLESPACE {} TO {};", name, user_));
        }
    }

    /// The database's own privileges and settings can be added later.
    void check_properties() {
        for (const DumpStatement& property : parse_dump_script(joined(manifest_.properties, ";"))) {
            for (const std::string& role : property.roles) {
                check_role(role, role == property.owner, Effect::left_out);
            }
        }
        for (const auto& [name, value] : manifest_.settings) {
            if (name.starts_with("lc_")) {
                check_locale(value, Effect::left_out);
            }
        }
    }

    /// Only the server knows what a role may do: managed ones allow more than their catalogs say.
    void try_schema() {
        const catalog::ScratchDatabase scratch(server_, catalog::scratch_restored);
        pg::Session session(scratch.connect());
        session.run("SET synchronous_commit = off");
        // It holds a lock for each object, so it is used only for what would outlive the database.
        std::optional<pg::Transaction> never_committed;
        const auto begin = [&] {
            if (!never_committed) {
                never_committed.emplace(session);
            }
        };
        for (const RestoreNeed& need : needs_) {
            if (need.effect == Effect::created) {
                begin();
                session.run(need.remedy);
            }
        }
        apply_owner_early(session, manifest_.properties);
        std::vector<std::string> refused;
        for (const DumpStatement& statement : script_) {
            if (!statement.tablespace.empty() || is_blocked_by(Kind::right, statement.owner)) {
                continue;
            }
            if (statement.is_subscription) {
                begin();
            }
            // Failures other than insufficient_privilege follow from what is reported already.
            const auto failure = try_statement(session, statement.sql);
            if (!failure || failure->sqlstate() != pg::sqlstate::insufficient_privilege) {
                continue;
            }
            const std::string reason = split_at(failure->what(), '\n').front();
            if (!statement.extension.empty()) {
                add_extension(statement.extension, true);
            } else if (!std::ranges::contains(refused, reason)) {
                refused.push_back(reason);
            }
        }
        if (!refused.empty()) {
            const std::string reasons = first_few(refused, 5, "; ");
            add(Kind::right,
                "",
                fmt::format("{} lacks rights ({})", user_, reasons),
                superuser_remedy());
        }
    }

    const Manifest& manifest_;
    const pg::ConnectOptions& server_;
    pg::Session session_;
    int major_;
    std::string user_;  ///< quoted
    bool is_superuser_ = false;
    bool may_create_roles_ = false;
    bool can_try_ = false;  ///< a scratch database is possible
    std::vector<DumpStatement> script_;
    std::set<std::pair<Kind, std::string>> checked_;
    std::vector<RestoreNeed> needs_;
};

}  // namespace

std::string RestoreNeed::text() const {
    constexpr std::size_t max_bytes = 2'000;
    return printable(fmt::format("{}: {}", problem, remedy), max_bytes);
}

std::vector<RestoreNeed> find_restore_needs(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& server
) {
    return NeedFinder(manifest, server).find(store);
}

std::vector<std::string> describe_needs(
    const std::vector<RestoreNeed>& needs, RestoreNeed::Effect effect
) {
    std::vector<std::string> lines;
    for (const RestoreNeed& need : needs) {
        if (need.effect == effect) {
            lines.push_back(need.text());
        }
    }
    return lines;
}

void refuse_unmet_needs(
    const Manifest& manifest, const std::vector<RestoreNeed>& needs, const std::string& advice
) {
    std::vector<std::string> lines = describe_needs(needs);
    if (lines.empty()) {
        return;
    }
    for (const std::string& line : describe_needs(needs, RestoreNeed::Effect::left_out)) {
        lines.push_back("(optional) " + line);
    }
    const std::string message = fmt::format(
        "backup {} is intact, but can't be restored here yet:\n  - {}",
        manifest.id,
        joined(lines, "\n  - ")
    );
    const std::string hint =
        "nothing was restored; follow each line, with the SQL run by an administrator, "
        "then try again (docs/reference/backups.md#what-a-restore-needs)" +
        advice;
    if (std::ranges::count(needs, RestoreNeed::Kind::createdb, &RestoreNeed::kind) > 0) {
        throw Error(ErrorKind::refused, "scratch_database", message, hint);
    }
    if (std::ranges::count(needs, RestoreNeed::Kind::programs, &RestoreNeed::kind) > 0) {
        throw Error(ErrorKind::refused, "no_postgresql", message, hint);
    }
    throw Error(ErrorKind::data, "restore_needs", message, hint);
}

void require_intact(const Store& store, const Manifest& manifest) {
    if (file_digest(store.dump(manifest.id)) != manifest.sha256) {
        throw Error(
            ErrorKind::data,
            "backup_damaged",
            fmt::format(
                "{} has changed since the backup wrote it", store.dump(manifest.id).string()
            ),
            "use another backup, and check the disk that stores this one"
        );
    }
}

}  // namespace tapline::backup
