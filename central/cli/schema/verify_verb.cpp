// verify-migrations: every revision up, down and up again in a scratch database, for a CI.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/private_server.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/verify.hpp"
#include "central/schema/revision/journal_lineage.hpp"
#include "common/command_line.hpp"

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

std::string verification_summary(const migration::Verification& result) {
    if (!result.passed) {
        return result.complete ? "" : "the later revisions weren't tested\n";
    }
    if (!result.drift.empty()) {
        return "the result doesn't match the snapshots:\n" + catalog::findings_text(result.drift);
    }
    return result.has_snapshots
               ? "the result matches the snapshots\n"
               : "the revisions passed, but there is no snapshot of the heads to compare with\n";
}

struct VerifyMigrationsOptions : RevisionOptions {
    std::string writer_sql;
};

/// Prints each result as it arrives, and returns all of them for --json.
nlohmann::ordered_json verify_postgres(Context& context, const RevisionOptions& options) {
    const revision::LineageSet set = options.load();
    revision::check_required_journals(set);
    std::optional<pg::PrivateServer> server;
    const migration::Scope scope{options, server_or_private(context, server)};
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    const auto result = migration::verify(scope, set, [&](const migration::RoundTrip& verdict) {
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
    });
    if (!context.json) {
        std::cout << verification_summary(result);
    }
    context.exit_code = result.passed && result.drift.empty() ? 0 : 1;
    return {{"revisions", list}, {"findings", catalog::findings_json(result.drift)}};
}

void verify_migrations(Context& context, const VerifyMigrationsOptions& options) {
    std::optional<JournalCheck> journal;
    if (revision::selects_journal(options)) {
        tell_passed_over(options.directory);
        journal = verify_journal_revisions(options.directory, options.writer_sql);
    }
    nlohmann::ordered_json body;
    if (revision::selects_only_journal(options)) {
        body["revisions"] = nlohmann::ordered_json::array();
        body["findings"] = nlohmann::ordered_json::array();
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
    verb->footer(
        "Examples:\n"
        "  tapline-central verify-migrations\n"
        "  tapline-central verify-migrations --dir migrations/postgres --json\n"
        "The scratch database is created on the server of DATABASE_URL, or else on a private one, "
        "and then dropped.\nJournal revisions are tested by tapline-agent, if it is installed."
    );
    verb->callback([&context, options] { verify_migrations(context, *options); });
}

}  // namespace tapline::cli
