#include "central/cli/schema/revision_column.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/compat/blockers.hpp"
#include "central/schema/alembic_import/scripts.hpp"
#include "central/schema/migration/column_revisions.hpp"
#include "central/schema/revision/lineages/destination.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

void place_at_heads(
    revision::NewRevision& fresh, const revision::Lineage& lineage, const std::string& message
) {
    fresh.id = revision::random_revision_id(lineage);
    fresh.revises = revision::main_heads(lineage, lineage.real_heads());
    // `merge` orders two branches of the journal by this time.
    fresh.create_date = format_utc(SystemClock().now_utc());
    if (!message.empty()) {
        fresh.message = message;
    }
}

/// The project's root is the nearest folder above the revisions that git has, or else their parent.
alembic::Versions find_alembic_project(const std::string& directory) {
    const std::filesystem::path parent =
        std::filesystem::weakly_canonical(std::filesystem::absolute(directory)).parent_path();
    for (std::filesystem::path at = parent; at.has_relative_path(); at = at.parent_path()) {
        if (std::error_code unreadable; std::filesystem::exists(at / ".git", unreadable)) {
            return alembic::find_versions(at);
        }
    }
    return alembic::find_versions(parent);
}

std::string sql_text(const revision::NewRevision& fresh) {
    return fmt::format("upgrade:\n{}\ndowngrade:\n{}\n", fresh.sql, fresh.downgrade_sql);
}

/// Writes Alembic's revision, or returns it as text if its place isn't known.
std::string write_alembic_revision(
    const ColumnRequest& request, revision::NewRevision fresh, std::vector<std::string>& files
) {
    const alembic::Versions versions = find_alembic_project(request.directory);
    const std::string sql = sql_text(fresh);
    if (versions.ids.contains(fresh.id) || !request.alembic_revision.empty()) {
        return fmt::format("Alembic's revision {} must run this SQL.\n\n{}", fresh.id, sql);
    }
    const bool is_known = versions.heads.size() == 1;
    fresh.revises =
        is_known ? versions.heads : std::vector<std::string>{"WHAT_ALEMBIC_HEADS_PRINTS"};
    const revision::SourceFile script = alembic::compose_script(fresh);
    if (!is_known) {
        return fmt::format(
            "PostgreSQL's part is for the bar's own Alembic, but no project with one head was "
            "found here. "
            "Save this as {} in its folder versions, and fill in down_revision:\n\n{}\nIt runs "
            "this SQL.\n\n{}",
            script.name,
            script.bytes,
            sql
        );
    }
    revision::write_new_file(versions.directory, script.name, script.bytes);
    files.push_back(versions.directory / script.name);
    return "";
}

std::vector<std::string> write_column_pair(
    const ColumnRequest& request,
    migration::ColumnRevisions& pair,
    revision::Destination app,
    const revision::Destination& journal,
    std::string& advice
) {
    std::vector<std::string> files;
    const auto write_file =
        [&files](const revision::Destination& into, const revision::NewRevision& fresh) {
            if (!into.directory.empty()) {
                const revision::SourceFile file = revision::compose(fresh);
                revision::write_revisions(into, {file});
                files.push_back(into.directory / file.name);
            }
        };
    try {
        if (request.add) {
            pair.journal.requires_central = pair.app.id;
            write_file(app, pair.app);
            write_file(journal, pair.journal);
            // Only the agent knows the journal's own columns and SQLite's keywords.
            // The tap's statements may already name the next column.
            const auto failure = verify_journal_revisions(request.directory, "").failure;
            if (failure && failure->code() != "statement_fails") {
                throw Error(*failure);
            }
        } else {
            pair.app.requires_journal = pair.journal.id;
            if (pair.retired_by.empty()) {
                write_file(journal, pair.journal);
            }
            if (!pair.rules.sql.empty()) {
                write_file(app, pair.rules);
                app = revision::find_destination({"app", request.directory});
                pair.app.revises = {pair.rules.id};
            }
            write_file(app, pair.app);
        }
        // A backend that migrates when it starts would drop the column before the taps are ready.
        if (app.directory.empty() && pair.drops_from_journals) {
            advice = "Put this SQL into an Alembic revision, but only when `deploy` says so.\n\n" +
                     sql_text(pair.app);
        } else if (app.directory.empty() && request.drop && pair.retired_by.empty()) {
            advice = fmt::format(
                "When `deploy` says that Alembic may remove {0}, repeat this command to write that "
                "revision.\n",
                *request.drop
            );
        } else if (app.directory.empty()) {
            advice = write_alembic_revision(request, pair.app, files);
            advice += fmt::format(
                "If the backend has a model of this table, {} there too, or else the next `alembic "
                "revision --autogenerate` takes this change back.\n",
                request.add ? "add the column" : "remove the column"
            );
        }
    } catch (const Error& error) {
        std::error_code kept;
        for (const std::string& file : files) {
            std::filesystem::remove(file, kept);
        }
        throw Error(
            error.kind(),
            error.code(),
            fmt::format("nothing was written: {}", error.what()),
            error.hint()
        );
    }
    return files;
}

void refuse_beside_alembic(const Context& context, const std::string& directory) {
    if (reach_database(context).keeps_alembic) {
        throw Error(
            ErrorKind::refused,
            "keeps_alembic",
            "the bar's own Alembic migrates this database, so tapline wouldn't apply that revision",
            fmt::format(
                "delete the folder {} and repeat this command; --add-column then writes Alembic's "
                "revision",
                in_shell_quotes((std::filesystem::path(directory) / "app").string())
            )
        );
    }
}

void require_taps_ready(const Context& context, const std::string& retired_by) {
    auto session = connect_if_possible(context, "whether the taps are ready");
    if (session && revision::keeps_alembic(*session) &&
        (!std::ranges::contains(compat::published_revisions(*session), retired_by) ||
         !compat::are_taps_updated(*session, retired_by) ||
         !compat::blockers(*session, retired_by).empty())) {
        throw Error(
            ErrorKind::refused,
            "fleet_behind",
            "the column is retired already, but Alembic may not remove it yet",
            "`tapline-central deploy` says what is left, and when to repeat this command"
        );
    }
}

}  // namespace

ReachedDatabase reach_database(const Context& context) {
    auto session = connect_if_possible(context, "whether the bar keeps its own Alembic");
    return {
        session && revision::keeps_alembic(*session),
        session && revision::has_recording_table(*session)};
}

void write_column_revisions(const Context& context, const ColumnRequest& request) {
    const bool for_alembic = revision::has_only_journal(request.directory);
    if (!request.alembic_revision.empty() && (!for_alembic || !request.add)) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "here, --requires-central only names the revision with which the bar's own Alembic "
            "adds the column",
            "leave it out"
        );
    }
    if (!for_alembic) {
        refuse_beside_alembic(context, request.directory);
    }
    const auto journal = revision::find_destination({"journal", request.directory});
    const auto app = for_alembic ? revision::Destination()
                                 : revision::find_destination({"app", request.directory});
    // A backend that checks its version with Alembic can't start on a database with two heads.
    const bool is_exported =
        request.drop && !for_alembic &&
        find_alembic_project(request.directory).ids.contains(app.lineage.bases().front());
    auto pair = request.add
                    ? migration::add_column(app.lineage, journal.lineage, *request.add)
                    : migration::drop_column(
                          app.lineage, journal.lineage, request.drop.value_or(""), is_exported
                      );
    pair.journal.dialect = revision::Dialect::sqlite;
    place_at_heads(pair.app, app.lineage, request.message);
    place_at_heads(pair.journal, journal.lineage, request.message);
    place_at_heads(pair.rules, app.lineage, "");
    if (!pair.retired_by.empty()) {
        if (for_alembic) {
            require_taps_ready(context, pair.retired_by);
        }
        pair.journal.id = pair.retired_by;
        // A repeated command must find the file that it wrote.
        pair.app.id = for_alembic ? pair.retired_by : pair.app.id;
    }
    if (!request.alembic_revision.empty()) {
        pair.app.id = request.alembic_revision;
    }

    std::string advice = is_exported ? "This repository's Alembic needs a single head, so later "
                                       "PostgreSQL revisions will wait for this contract.\n"
                                     : "";
    const auto files = write_column_pair(request, pair, app, journal, advice);
    print(
        context,
        {{"files", files},
         {"journal", pair.journal.id},
         {"app", pair.app.id},
         {"upgrade_sql", pair.app.sql},
         {"downgrade_sql", pair.app.downgrade_sql}},
        joined(files, "\n") + "\n" + advice + "Next: commit, and run `tapline-central deploy`\n"
    );
}

}  // namespace tapline::cli
