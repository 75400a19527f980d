#include "central/ops/setup/baseline.hpp"

#include <algorithm>
#include <map>

#include <sys/mman.h>
#include <unistd.h>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/backup/dump_contents.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "central/ops/backup/work.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/expectation.hpp"
#include "central/schema/revision/lineages/destination.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/error.hpp"
#include "common/revision/compose.hpp"
#include "common/revision/directory.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::setup {

namespace {

constexpr std::string_view usual_owner_sql = R"sql(
SELECT coalesce(mode() WITHIN GROUP (ORDER BY pg_get_userbyid(relowner)), current_user) FROM pg_class
WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm') AND oid <> ALL ($1::oid[])
)sql";

// A view that fails on empty tables stays unpopulated, with a warning.
constexpr std::string_view refresh_if_populated_sql = R"sql(
SELECT format('DO %L', format('BEGIN REFRESH MATERIALIZED VIEW %I.%I; EXCEPTION WHEN OTHERS THEN RAISE WARNING USING MESSAGE = SQLERRM; END',
    schemaname, matviewname)) FROM pg_matviews
WHERE schemaname = $1 AND matviewname = $2 AND ispopulated
)sql";

std::string dump_schema(
    const pg::ConnectOptions& connect, pg::Session& session, const pg::Exclusions& excluded
) {
    const auto version = session.integer("SELECT current_setting('server_version_num')::int");
    const auto programs = pg::client_programs(static_cast<int>(version / 10'000));
    // In memory, so that a kill leaves no file.
    const FileDescriptor memory(::memfd_create("schema", MFD_CLOEXEC));
    const std::string dump = fmt::format("/proc/{}/fd/{}", ::getpid(), memory.get());
    Child child = pg::client_child(programs / "pg_dump", connect);
    child.arguments.insert(
        child.arguments.end(),
        {"--schema-only",
         "--format=custom",
         "--encoding=UTF8",
         "--no-sync",
         // A subscription's SQL holds a password.
         "--no-subscriptions",
         "--lock-wait-timeout=60s",
         "--file=" + dump}
    );
    std::ranges::copy(
        backup::exclude_options(session, excluded), std::back_inserter(child.arguments)
    );
    backup::run_watched({connect, {}}, child, 0, "pg_dump");
    backup::Manifest contents;
    const pg::Transaction qualified_names(session, "SET LOCAL search_path = pg_catalog");
    contents.skipped_entries = backup::find_skipped_entries(session, excluded, programs, dump);
    std::vector<std::string> options;
    const FileDescriptor list = backup::select_contents(programs, dump, contents, {}, options);
    return backup::read_dump(programs, dump, options);
}

/// Splits statements into files, each of which fits PostgreSQL's default table of locks.
class BaselineParts {
  public:
    void set(const std::string& name, const std::string& assignment) {
        add(settings_[name] = "SET LOCAL " + assignment, 1);
    }

    void add(const std::string& sql, int locks) {
        constexpr int max_locks = 6'000;
        if (locks_ + locks > max_locks || texts_.back().size() > revision::max_file_bytes / 2) {
            locks_ = 0;
            texts_.emplace_back();
            for (const auto& [name, setting] : settings_) {
                texts_.back() += setting + ";\n\n";
            }
        }
        locks_ += locks;
        texts_.back() += sql + ";\n\n";
    }

    [[nodiscard]] const std::vector<std::string>& texts() const { return texts_; }

  private:
    std::vector<std::string> texts_{""};
    std::map<std::string, std::string> settings_;
    int locks_ = 0;
};

std::vector<std::string> baseline_sql(const pg::ConnectOptions& connect) {
    constexpr std::string_view kept_settings[] = {
        "check_function_bodies", "default_table_access_method", "default_tablespace"};
    pg::Session session(connect);
    const pg::Exclusions excluded = pg::read_exclusions(session);
    const std::string owner(session.query(usual_owner_sql, excluded.relations)[0].text(0));
    BaselineParts parts;
    std::vector<std::string> refreshes;
    for (const auto& statement :
         backup::parse_dump_script(dump_schema(connect, session, excluded))) {
        std::string text(trimmed(statement.sql, ";"));
        const sql::Tree tree = sql::Tree::parse(text);
        const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
        // Whoever runs the revision becomes the usual owner, so it works without that role.
        const bool sets_owner = node.is("AlterOwnerStmt") || node.is("AlterTableStmt");
        if (node.is("SelectStmt") || (sets_owner && statement.owner == owner)) {
            continue;
        }
        // An extension brings its own comment, and only its owner could set that again.
        if (node.is("CommentStmt") && !statement.extension.empty()) {
            continue;
        }
        // The revision couldn't run, so that owner stays a difference to accept.
        if (sets_owner && !statement.owner.empty() &&
            session.query("SELECT 1 WHERE pg_has_role($1::name, 'MEMBER')", statement.owner)
                .empty()) {
            continue;
        }
        if (node.is("VariableSetStmt") && node["name"].text() != "session_authorization") {
            if (std::ranges::contains(kept_settings, node["name"].text())) {
                parts.set(node["name"].text(), text.substr(text.find(' ') + 1));
            }
            continue;
        }
        if (node.is("CreateTableAsStmt")) {
            const sql::Name view = sql::table_name(node["into"]["rel"]);
            for (const pg::Row row :
                 session.query(refresh_if_populated_sql, view.schema, view.name)) {
                refreshes.emplace_back(row.text(0));
            }
        } else if (node.is("AlterDefaultPrivilegesStmt")) {
            boost::replace_first(text, " FOR ROLE " + sql::quote(owner) + " ", " ");
        } else if (node.is("CreateUserMappingStmt") && node["options"]) {
            text.resize(text.find(" OPTIONS ("));  // They hold a password.
        }
        parts.add(text, node.is("CreateStmt") ? 4 : 1);
    }
    for (const std::string& refresh : refreshes) {
        parts.add(refresh, 4);
    }
    return parts.texts();
}

std::vector<revision::SourceFile> baseline_files(
    const std::vector<std::string>& parts, const std::string& id
) {
    std::vector<revision::SourceFile> files;
    revision::NewRevision fresh;
    fresh.message = "existing schema";
    fresh.create_date = format_utc(system_clock().now_utc()).substr(0, 10);
    fresh.irreversible = "a downgrade would drop every table";
    for (const std::string& sql : parts) {
        const std::size_t number = files.size() + 1;
        fresh.id = number == parts.size() ? id : fmt::format("0000_part{:02}", number);
        fresh.sql = "-- tapline: upgrade\n" + std::string(trimmed(sql));
        files.push_back(revision::compose(fresh));
        fresh.revises = {fresh.id};
    }
    return files;
}

}  // namespace

Baseline write_baseline(
    const pg::ConnectOptions& connect,
    std::vector<std::string> exclude,
    const std::filesystem::path& root
) {
    for (const auto& folder : {root, root / "app"}) {
        if (std::filesystem::is_directory(folder) && !revision::read_directory(folder).empty()) {
            throw Error(
                ErrorKind::refused,
                "has_revisions",
                folder.string() + " already has revisions",
                "name a new directory, or find the matching revision with `recognise`"
            );
        }
    }
    pg::Session session(connect);
    catalog::checked_exclusions(session);
    // With the standard tables, tapline's own first revision depends on that id.
    const bool is_standard = revision::has_standard_tables(session);
    Baseline baseline{is_standard ? "0001_m1_baseline" : "0001_baseline", {}};
    exclude.insert(exclude.end(), {"schema tapline", "trigger tapline_*", "table alembic_version"});
    const auto files = baseline_files(baseline_sql(pg::excluding(connect, exclude)), baseline.id);

    constexpr auto app = revision::LineageName::app;
    const revision::LineageSet set{{app, revision::load(files, revision::Dialect::postgres)}};
    const catalog::Snapshot snapshot = catalog::make_snapshots(set, connect).at(0);

    revision::Destination destination;
    destination.root = root;
    destination.directory =
        is_standard || revision::has_lineage_folders(root) ? root / "app" : root;
    std::error_code ignored;  // The write says what is wrong.
    std::filesystem::create_directories(destination.directory, ignored);
    const auto path =
        catalog::snapshot_directory(root, app) / catalog::snapshot_file_name(snapshot.heads);
    catalog::write_snapshot(path, snapshot);
    revision::write_revisions(destination, files);
    for (const revision::SourceFile& file : files) {
        baseline.files.push_back((destination.directory / file.name).string());
    }
    baseline.files.push_back(path.string());
    return baseline;
}

}  // namespace tapline::setup
