// baseline: puts any existing database under revisions.
#include "central/ops/setup/baseline.hpp"

#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/environment.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/migration/stamp.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

void run_baseline(Context& context, const RevisionOptions& options) {
    const pg::ConnectOptions connect = context.connect_options();
    pg::Session session(connect);
    const auto heads = revision::Ledger(session).heads(revision::LineageName::app);
    if (!heads.empty()) {
        throw Error(
            ErrorKind::refused,
            "has_revisions",
            "the database is already at the revision " + joined(heads),
            "use its files, after `import-alembic` if they are Alembic's. If they are lost, delete "
            "the rows of alembic_version first"
        );
    }
    const auto [id, files] =
        setup::write_baseline(connect, context.settings().exclude, options.directory);
    const revision::LineageSet set = options.load();
    const bool is_production = access::is_production(session);
    migration::StampResult result;
    if (is_production) {
        const auto parts = revision::plan_set_stamp(set, revision::AppliedHeads(1), {id}, false);
        result.parity = preflight::compare_before_stamp(set, parts, connect, options.directory, {});
    } else {
        revision::Runner runner(set, {.connect = connect});
        result = migration::stamp(options.scope(context), set, runner, {{id}, false, {}});
    }
    const std::vector<catalog::Finding>& findings = result.parity.blocking;
    std::string text = joined(files, "\n") + "\n" + remember_directory(options.directory);
    text += findings.empty() ? "tested in a scratch database: it creates the same schema\n"
                             : "the database differs from it:\n" + catalog::findings_text(findings);
    text += result.report
                ? fmt::format("stamped {}\n", id)
                : fmt::format(
                      "not stamped yet; next: tapline-central {} {}{}{}\n",
                      is_production ? fmt::format("change apply --to {} --stamp", id) : "stamp",
                      id,
                      revision::directory_option(options.directory),
                      findings.empty() ? "" : " --accept 'OBJECT=REASON'"
                  );
    print(
        context,
        {{"id", id},
         {"files", files},
         {"stamped", result.report.has_value()},
         {"findings", catalog::findings_json(findings)}},
        text
    );
    context.exit_code = findings.empty() ? 0 : 1;
}

}  // namespace

void add_baseline_command(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    options->lineage = "app";
    Command* verb = add_verb(
        app,
        context,
        "baseline",
        "write an existing database's schema as its first revision, and stamp it",
        {.examples = {"tapline-central baseline --dir migrations"}}
    );
    verb->add_option("--dir", options->directory, "a new directory for the revision files")
        ->type_name("DIR")
        ->required();
    verb->callback([&context, options] { run_baseline(context, *options); });
}

}  // namespace tapline::cli
