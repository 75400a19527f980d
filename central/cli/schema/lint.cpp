// lint: what revisions and SQL files would do to a bar that is open.
#include "central/schema/lint/lint.hpp"

#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/context.hpp"
#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/lint_targets.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"

namespace tapline::cli {

namespace {

std::string lint_text(const lint::Report& report) {
    std::string text;
    std::size_t blocking = 0;
    for (const lint::Finding& each : report.findings) {
        const bool back = each.direction == revision::Direction::downgrade;
        blocking += each.severity == lint::Severity::block ? 1 : 0;
        text += fmt::format(
            "{}:{}: {} {}: {}{}{}\n    {}\n    instead: {}\n",
            each.file,
            each.line,
            lint::to_string(each.severity),
            lint::to_string(each.hazard),
            each.object,
            each.lock == lint::Lock::none ? "" : fmt::format(" ({})", lint::to_string(each.lock)),
            back ? ", in the downgrade" : "",
            each.message,
            each.safe_way
        );
    }
    for (const lint::UnusedAllowance& each : report.unused) {
        text += fmt::format(
            "{}:{}: 'allow {}' matches no finding; remove it\n", each.file, each.line, each.hazard
        );
    }
    return text + fmt::format(
                      "{}, {}\n",
                      counted(report.findings.size(), "finding"),
                      counted(blocking, "of them blocks", "of them block")
                  );
}

struct LintArguments : preflight::LintOptions {
    std::string writer_sql;
};

void run_lint(Context& context, LintArguments& options) {
    const auto journal_directory = preflight::take_journal_targets(options);
    const lint::Report report = preflight::lint_targets(options);
    nlohmann::ordered_json body = preflight::lint_json(report);
    std::string text = options.targets.empty() ? "" : lint_text(report);
    bool blocks = report.blocks();
    if (journal_directory) {
        const JournalCheck check = verify_journal_revisions(*journal_directory, options.writer_sql);
        body["journal"] = journal_check_json(check);
        text += check.summary;
        blocks = blocks || check.failure.has_value();
    }
    print(context, body, text);
    context.exit_code = blocks ? 1 : 0;
}

}  // namespace

void add_lint_verb(Command& app, Context& context) {
    const auto options = std::make_shared<LintArguments>();
    options->on_directory = tell_passed_over;
    Command* verb =
        app.add_subcommand("lint", "find migrations that are unsafe on a live database");
    add_json_option(*verb, context);
    verb->add_option(
            "--schema", options->schema, "SQL of the existing schema; its tables count as non-empty"
    )
        ->type_name("FILE.sql");
    verb->add_option("--before", options->before, "SQL of revisions applied before")
        ->type_name("FILE.sql");
    verb->add_flag(
        "--no-transaction",
        options->no_transaction,
        "treat plain SQL files as transaction=off: each statement runs alone"
    );
    verb->add_option("--dir", options->files.directory, "directory of revision files")
        ->type_name("DIR");
    verb->add_option(
        "--lineage", options->files.lineage, "only this lineage: app, tapline or journal"
    );
    add_writer_sql_option(*verb, options->writer_sql);
    verb->add_option("target", options->targets, "SQL files, revision files, ids of revisions")
        ->required()
        ->type_name("FILE.sql|REVISION");
    verb->footer(
        "Examples:\n"
        "  tapline-central lint migrations/postgres/app/0002_tail.sql\n"
        "  tapline-central lint --schema schema.sql --json change.sql\n"
        "  tapline-central lint head --lineage journal --dir migrations\n"
        "A finding is silenced by '-- tapline: allow <hazard>: <reason>' before its statement.\n"
        "Exit codes: 0 nothing blocks, 1 a finding blocks, 2 usage or broken SQL."
    );
    verb->callback([&context, options] { run_lint(context, *options); });
}

}  // namespace tapline::cli
