// verify-migrations: every revision up, down and up again in a scratch database, for a CI.
#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/private_server.hpp"
#include "central/schema/alembic_import/convert.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/catalog/portability.hpp"
#include "central/schema/migration/verify.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

std::string verdict_text(const migration::RoundTrip& verdict) {
    if (!verdict.reversible) {
        return fmt::format(
            "{} ({}): upgraded only, because it is irreversible\n", verdict.id, verdict.lineage
        );
    }
    if (verdict.after_down.empty() && verdict.after_again.empty()) {
        return fmt::format("{} ({}): up, down, up: the same\n", verdict.id, verdict.lineage);
    }
    std::string text;
    if (!verdict.after_down.empty()) {
        text += fmt::format(
            "{} ({}): the downgrade doesn't restore the previous schema\n{}",
            verdict.id,
            verdict.lineage,
            catalog::findings_text(verdict.after_down)
        );
    }
    if (!verdict.after_again.empty()) {
        text += fmt::format(
            "{} ({}): the second upgrade gives a different schema than the first\n{}",
            verdict.id,
            verdict.lineage,
            catalog::findings_text(verdict.after_again)
        );
    }
    return text;
}

bool all_snapshots_compared(const migration::Verification& result) {
    return !result.snapshots.empty() &&
           std::ranges::all_of(result.snapshots, &migration::SnapshotComparison::is_complete);
}

std::string not_compared_text(const migration::SnapshotComparison& snapshot, int server_major) {
    if (snapshot.server_major == 0) {
        return fmt::format(
            "not compared ({}): there is no snapshot of the heads; `tapline-central snapshot` "
            "writes one\n",
            snapshot.lineage
        );
    }
    if (snapshot.not_compared.empty()) {
        return {};
    }
    return fmt::format(
        "not compared ({}): {}\n  The snapshot differs there, but {}. `tapline-central snapshot` "
        "writes it again.\n",
        snapshot.lineage,
        joined(snapshot.not_compared),
        snapshot.server_major == server_major
            ? "only as it would after routine maintenance"
            : fmt::format(
                  "it was made on PostgreSQL {}, and this server is {}",
                  snapshot.server_major,
                  server_major
              )
    );
}

std::string verification_summary(const migration::Verification& result) {
    std::string text;
    for (const std::string& statement : result.skipped) {
        text += statement + "\n";
    }
    if (!result.only_applied.empty()) {
        text += fmt::format(
            "{} applied but not tested\n",
            counted(result.only_applied.size(), "earlier revision was", "earlier revisions were")
        );
    }
    if (!result.not_run.empty()) {
        text += fmt::format(
            "the later revisions weren't tested; `--first {}` starts with the next one\n",
            result.not_run.front()
        );
    }
    if (result.undone) {
        text += "the UNDONE statements also change the schema, and those changes weren't tested\n";
    }
    if (!result.passed || result.undone) {
        return text + "the snapshots weren't compared\n";
    }
    for (const migration::SnapshotComparison& snapshot : result.snapshots) {
        text += not_compared_text(snapshot, result.server_major);
    }
    if (result.drift.empty()) {
        return text + (all_snapshots_compared(result) ? "the result matches the snapshots\n" : "");
    }
    text += "the result doesn't match the snapshots:\n" + catalog::findings_text(result.drift);
    if (catalog::may_depend_on_settings(result.drift)) {
        text +=
            "if the snapshot is up to date, it was made under other settings, such as the time "
            "zone or the search path; set those of your database, as in PGTZ=Europe/Berlin "
            "PGOPTIONS='-c search_path=shop,public'\n";
    }
    return text;
}

nlohmann::ordered_json verification_json(
    const migration::Verification& result, const nlohmann::ordered_json& revisions
) {
    nlohmann::ordered_json snapshots = nlohmann::ordered_json::array();
    for (const migration::SnapshotComparison& snapshot : result.snapshots) {
        snapshots.push_back(
            {{"lineage", snapshot.lineage},
             {"exists", snapshot.server_major != 0},
             {"not_compared", snapshot.not_compared}}
        );
    }
    return {
        {"revisions", revisions},
        {"findings", catalog::findings_json(result.drift)},
        {"only_applied", result.only_applied},
        {"not_run", result.not_run},
        {"skipped_statements", result.skipped},
        {"snapshots", snapshots},
        {"snapshots_compared", all_snapshots_compared(result)}};
}

/// The guard that `import-alembic` leaves in a file fails everywhere except in a scratch database.
void refuse_import_guard(const revision::LineageSet& set, const std::string& id) {
    for (const revision::DatabaseLineage& part : set) {
        const revision::Revision* file = part.lineage.find(id);
        if (file != nullptr && alembic::is_guard(file->upgrade)) {
            throw Error(
                ErrorKind::refused,
                "refused_by_revision",
                fmt::format(
                    "{} couldn't be imported from Alembic, so it would fail on a real database", id
                ),
                "write its SQL and delete the guard, or start at a later revision with --first"
            );
        }
    }
}

struct VerifyMigrationsOptions : RevisionOptions {
    std::string writer_sql;
    std::string from;
    bool require_snapshots = false;
};

/// Prints each result as it arrives, and returns all of them for --json.
nlohmann::ordered_json verify_postgres(Context& context, const VerifyMigrationsOptions& options) {
    const revision::LineageSet set = options.load();
    revision::check_required_journals(set);
    std::optional<pg::PrivateServer> server;
    const migration::Scope scope{options, server_or_private(context, server)};
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    const auto report = [&](const migration::RoundTrip& verdict) {
        refuse_import_guard(set, verdict.id);
        list.push_back(
            {{"id", verdict.id},
             {"lineage", verdict.lineage},
             {"reversible", verdict.reversible},
             {"after_downgrade", catalog::findings_json(verdict.after_down)},
             {"after_upgrade_again", catalog::findings_json(verdict.after_again)}}
        );
        if (!context.json) {
            std::cout << verdict_text(verdict) << std::flush;
        }
    };
    const auto result = migration::verify(scope, set, options.from, report);
    if (!context.json) {
        std::cout << verification_summary(result);
    }
    const bool incomplete = options.require_snapshots && !all_snapshots_compared(result);
    context.exit_code = result.passed && result.drift.empty() && !incomplete ? 0 : 1;
    return verification_json(result, list);
}

void verify_migrations(Context& context, const VerifyMigrationsOptions& options) {
    if (revision::selects_only_journal(options) &&
        (!options.from.empty() || options.require_snapshots)) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "--first and --require-snapshots don't apply to journal revisions",
            "leave them out, or choose another lineage"
        );
    }
    std::optional<JournalCheck> journal;
    if (revision::selects_journal(options)) {
        tell_passed_over(options.directory);
        journal = verify_journal_revisions(options.directory, options.writer_sql);
    }
    nlohmann::ordered_json body;
    if (revision::selects_only_journal(options)) {
        body = verification_json({}, nlohmann::ordered_json::array());
    } else {
        body = verify_postgres(context, options);
    }
    if (journal) {
        body["journal"] = journal_check_json(*journal);
        context.exit_code = journal->failure ? 1 : context.exit_code;
    }
    print(context, body, journal ? journal->summary : "");
}

}  // namespace

void add_verify_verb(Command& app, Context& context) {
    const auto options = std::make_shared<VerifyMigrationsOptions>();
    Command* verb = add_revision_verb(
        app,
        context,
        "verify-migrations",
        "run every revision up, down and up in a scratch database; exit 1 if a result differs",
        *options
    );
    add_database_options(*verb, context);
    add_writer_sql_option(*verb, options->writer_sql);
    verb->add_option(
            "--first", options->from, "first revision to test; earlier ones are only applied"
    )
        ->type_name("REVISION");
    verb->add_flag(
        "--require-snapshots",
        options->require_snapshots,
        "exit 1 if a snapshot is missing or can't be compared in full"
    );
    verb->footer(
        {.examples =
             {"tapline-central verify-migrations",
              "tapline-central verify-migrations --dir migrations/postgres --json",
              "tapline-central verify-migrations --dir migrations --first 0017 "
              "--require-snapshots"},
         .notes = "The scratch database is created on the server of DATABASE_URL, or else on a "
                  "private one, and then dropped. Journal revisions are tested by tapline-agent, "
                  "if it is installed."}
    );
    verb->callback([&context, options] { verify_migrations(context, *options); });
}

}  // namespace tapline::cli
