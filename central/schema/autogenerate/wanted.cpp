#include "central/schema/autogenerate/wanted.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/dependencies.hpp"
#include "central/schema/autogenerate/trial.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

constexpr std::string_view wanted_database_sql = R"sql(
SELECT current_database(), coalesce(host(inet_server_addr()), 'a local socket'),
    EXISTS (SELECT FROM pg_tables WHERE schemaname = 'public' AND tablename = 'alembic_version'
        AND tableowner = current_user)
)sql";

std::string shown_ids(const std::vector<std::string>& ids) {
    return ids.empty() ? "base" : joined(ids);
}

/// Since 2025, pg_dump surrounds its output with commands for psql.
std::string without_psql_lines(const std::string& sql) {
    std::vector<std::string> lines = split_at(sql, '\n');
    for (std::string& line : lines) {
        if (line.starts_with("\\restrict ") || line.starts_with("\\unrestrict ")) {
            line.clear();
        }
    }
    return joined(lines, "\n");
}

Wanted read_wanted(
    pg::Session& session,
    revision::LineageName lineage,
    const std::string& description,
    bool built_by_this_role
) {
    Wanted wanted;
    wanted.description = description;
    if (built_by_this_role) {
        const std::string role(session.run("SELECT current_user")[0].text(0));
        wanted.owners = catalog::Owners{role, role};
    }
    wanted.schema = read_lineage_schema(session, lineage, wanted.owners);
    read_dependencies(session, wanted.schema);
    return wanted;
}

}  // namespace

Wanted read_wanted_database(
    const revision::Destination& destination,
    std::vector<std::string> parents,
    const pg::ConnectOptions& connect
) {
    revision::LineageSet set = destination.dependencies;
    set.push_back({destination.name, destination.lineage});
    revision::Runner runner(set, {.connect = connect});
    std::vector<std::string> applied = runner.applied().back();
    std::ranges::sort(applied);
    std::ranges::sort(parents);
    const pg::Result rows = runner.session().run(wanted_database_sql);
    const std::string description =
        fmt::format("database {} on {}", rows[0].text(0), rows[0].text(1));
    if (applied != parents) {
        throw Error(
            ErrorKind::refused,
            "not_at_head",
            fmt::format(
                "{} is at {} of lineage {}, but the draft would revise {}. The draft would then "
                "include the changes of the revisions in between",
                description,
                shown_ids(applied),
                to_string(destination.name),
                shown_ids(parents)
            ),
            "run `tapline-central upgrade` (`stamp` if the schema matches), name another --head, "
            "or compare a file with --from schema.sql"
        );
    }
    return read_wanted(runner.session(), destination.name, description, rows[0].boolean(2));
}

Wanted read_wanted_file(
    const std::string& path,
    const revision::Destination& destination,
    const pg::ConnectOptions& server,
    bool is_private_server
) {
    const revision::SourceFile file{
        path == "-" ? "stdin" : path,
        without_psql_lines(revision::read_input(path, revision::max_file_bytes))};
    const revision::Section section = revision::parse_plain(
        file, revision::Dialect::postgres, revision::TransactionControl::keep
    );
    const catalog::ScratchDatabase scratch(server);
    pg::Session session(scratch.connect());
    revision::ScratchRun confined(session, destination.lineage);
    session.run(revision::user_settings_sql(revision::SqlSettings::database));
    for (const revision::Statement& each : section.statements) {
        revision::Omission omission;
        try {
            if (is_private_server || revision::reach_of(each.text) == revision::Reach::database) {
                session.run(each.text);
                continue;
            }
            pg::Transaction transaction(session);
            omission = confined.run(each.text);
            transaction.commit();
        } catch (const Error& error) {
            throw revision::StatementError(
                file.name,
                each.line,
                revision::with_hint(
                    error,
                    "the file is run in an empty scratch database; `pg_dump --schema-only` makes a "
                    "suitable file (add --no-owner --no-privileges if this server lacks the roles)"
                )
            );
        }
        // The draft would drop the objects that this statement creates.
        if (omission.severity == revision::undone_severity) {
            const Error error(
                ErrorKind::refused,
                "cluster_wide",
                omission.message,
                "change roles in a statement of their own (docs/revision-file.md#roles)"
            );
            throw revision::StatementError(file.name, each.line, error);
        }
    }
    session.reset_settings();
    return read_wanted(session, destination.name, file.name, true);
}

}  // namespace tapline::draft
