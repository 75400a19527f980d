#include "central/cli/schema/revision_column.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/migration/column_revisions.hpp"
#include "central/schema/revision/lineages/destination.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli {

namespace {

void place_at_heads(
    revision::NewRevision& fresh, const revision::Lineage& lineage, const std::string& message
) {
    fresh.id = revision::random_revision_id(lineage);
    fresh.revises = lineage.real_heads();
    // `merge` orders two branches of the journal by this time.
    fresh.create_date = format_utc(SystemClock().now_utc());
    if (!message.empty()) {
        fresh.message = message;
    }
}

std::string alembic_advice(const revision::NewRevision& app, bool adds) {
    return fmt::format(
        "PostgreSQL's part is for the bar's own Alembic. Put this SQL into "
        "{}.\n\nupgrade:\n{}\ndowngrade:\n{}\n",
        adds ? fmt::format("the revision {0} (`alembic revision --rev-id {0}`)", app.id)
             : "a revision, and run that only when `deploy` says so",
        app.sql,
        app.downgrade_sql
    );
}

std::vector<std::string> write_column_pair(
    const ColumnRequest& request,
    migration::ColumnRevisions pair,
    const revision::Destination& app,
    const revision::Destination& journal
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
            write_file(journal, pair.journal);
            write_file(app, pair.app);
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

}  // namespace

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
    const auto journal = revision::find_destination({"journal", request.directory});
    const auto app = for_alembic ? revision::Destination()
                                 : revision::find_destination({"app", request.directory});
    auto pair =
        request.add
            ? migration::add_column(app.lineage, journal.lineage, *request.add)
            : migration::drop_column(app.lineage, journal.lineage, request.drop.value_or(""));
    pair.journal.dialect = revision::Dialect::sqlite;
    place_at_heads(pair.app, app.lineage, request.message);
    place_at_heads(pair.journal, journal.lineage, request.message);
    if (!request.alembic_revision.empty()) {
        pair.app.id = request.alembic_revision;
    }

    const auto files = write_column_pair(request, pair, app, journal);
    print(
        context,
        {{"files", files},
         {"journal", pair.journal.id},
         {"app", pair.app.id},
         {"upgrade_sql", pair.app.sql},
         {"downgrade_sql", pair.app.downgrade_sql}},
        joined(files, "\n") + "\n" +
            (for_alembic ? alembic_advice(pair.app, request.add.has_value()) : "") +
            "Next: commit, and run `tapline-central deploy`\n"
    );
}

}  // namespace tapline::cli
