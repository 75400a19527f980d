// verify-migrations: every revision up, down and up again in a scratch database, for a CI.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/private_server.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/verify.hpp"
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

void verify_migrations(Context& context, const RevisionOptions& options) {
    const revision::LineageSet set = options.load();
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
    print(
        context,
        {{"revisions", list}, {"findings", catalog::findings_json(result.drift)}},
        verification_summary(result)
    );
    context.exit_code = result.passed && result.drift.empty() ? 0 : 1;
}

}  // namespace

void add_verify_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb = add_revision_verb(
        app,
        context,
        "verify-migrations",
        "run every revision up, down and up in a scratch database; exit 1 if a result differs",
        *options
    );
    add_database_options(*verb, context);
    verb->footer(
        "Examples:\n"
        "  tapline-central verify-migrations\n"
        "  tapline-central verify-migrations --dir migrations/postgres --json\n"
        "The scratch database is created on the server of DATABASE_URL, or else on a private one, "
        "and then dropped."
    );
    verb->callback([&context, options] { verify_migrations(context, *options); });
}

}  // namespace tapline::cli
