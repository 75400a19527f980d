#include "central/schema/autogenerate/wanted.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/schema/autogenerate/model/dependencies.hpp"
#include "central/schema/autogenerate/trial.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/names.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "central/schema/revision/user_sql.hpp"
#include "common/error.hpp"
#include "common/revision/errors.hpp"
#include "common/revision/retirement.hpp"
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

constexpr std::string_view filled_tables_sql = R"sql(
SELECT c.oid::regclass::text FROM pg_class c WHERE relkind = 'r' AND c.oid >= 16384 AND pg_relation_size(c.oid) > 0
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (c.tableoid, c.oid) AND d.deptype = 'e')
ORDER BY 1
)sql";

void add_accepted(pg::Session& session, Wanted& wanted) {
    try {
        wanted.accepted = catalog::read_accepted(session);
    } catch (const Error& error) {
        if (error.code() != "insufficient_privilege") {
            throw;
        }
        wanted.notes.emplace_back("this role can't read accepted differences, so none is left out");
    }
}

void note_rows(pg::Session& session, std::vector<std::string> tables, Wanted& wanted) {
    std::ranges::copy(pg::first_column(session.run(filled_tables_sql)), std::back_inserter(tables));
    if (!tables.empty()) {
        wanted.notes.push_back(fmt::format(
            "the file's rows in {} are left out: insert them in a revision if they are needed",
            first_few(tables, 5)
        ));
    }
}

/// Blanks pg_dump's commands for psql, and its COPY blocks, whose tables it adds to `filled`.
std::string without_psql_lines(const std::string& sql, std::vector<std::string>& filled) {
    std::vector<std::string> lines = split_at(sql, '\n');
    for (auto at = lines.begin(); at != lines.end(); ++at) {
        std::string& line = *at;
        const bool is_copy = line.starts_with("COPY ") && trimmed(line).ends_with(" FROM stdin;");
        const auto end =
            std::find_if(is_copy ? at : lines.end(), lines.end(), [](const auto& each) {
                return trimmed(each) == "\\.";
            });
        if (end != lines.end()) {
            if (end != at + 1) {
                filled.push_back(split_at(line, ' ').at(1));
            }
            std::fill(at, end + 1, "");
        } else if (line.starts_with("\\restrict ") || line.starts_with("\\unrestrict ")) {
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
    if (applied != parents && revision::main_heads(destination.lineage, applied) != parents) {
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
            "or compare a file with --from-schema schema.sql"
        );
    }
    Wanted wanted =
        read_wanted(runner.session(), destination.name, description, rows[0].boolean(2));
    add_accepted(runner.session(), wanted);
    wanted.heads = applied;
    return wanted;
}

Wanted read_wanted_file(
    const std::string& path,
    const revision::Destination& destination,
    const pg::ConnectOptions& server,
    bool is_private_server
) {
    std::vector<std::string> filled;
    const revision::SourceFile file{
        path == "-" ? "stdin" : path,
        without_psql_lines(revision::read_input(path, revision::max_file_bytes), filled)};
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
                "change roles in a statement of their own (docs/reference/revision-file.md#roles)"
            );
            throw revision::StatementError(file.name, each.line, error);
        }
    }
    session.reset_settings();
    Wanted wanted = read_wanted(session, destination.name, file.name, true);
    note_rows(session, std::move(filled), wanted);
    pg::Session live(server);
    add_accepted(live, wanted);
    return wanted;
}

void leave_out_accepted(Wanted& wanted, const Schema& head) {
    if (wanted.accepted.empty()) {
        return;
    }
    ObjectIds foreign;
    for (const auto& [object, digest] : wanted.accepted) {
        if (!head.has(object)) {
            foreign.emplace(object);
        }
    }
    Schema& schema = wanted.schema;
    ObjectIds extra;
    const std::set<std::string> rules = catalog::AcceptedRules(wanted.accepted).apply(head, schema);
    std::vector<std::string> left_out(rules.begin(), rules.end());
    for (const catalog::Finding& finding : catalog::compare(head, schema)) {
        const ObjectId& name = finding.object;
        // Another program's object stays out even after that program has changed it.
        if (!catalog::is_accepted(wanted.accepted, finding) && !foreign.contains(name) &&
            !foreign.contains("schema " + catalog::quoted(schema.at(name).home))) {
            continue;
        }
        left_out.push_back(name);
        if (finding.change == catalog::Change::changed) {
            schema.objects[name] = head.at(name);
        } else {
            extra.insert(name);
        }
    }
    take_over(schema.objects, head.objects, extra);
    if (!left_out.empty()) {
        wanted.notes.push_back(fmt::format(
            "accepted differences are left out: {}. To draft one, first withdraw it with "
            "`accepted`",
            first_few(left_out, 5)
        ));
    }
}

}  // namespace tapline::draft
