// lint: what revisions and SQL files would do to a bar that is open.
#include "central/schema/lint/lint.hpp"

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/lint_text.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/preflight/lint_targets.hpp"
#include "common/command_line.hpp"
#include "common/config.hpp"
#include "common/counted.hpp"
#include "common/net/url.hpp"

namespace tapline::cli {

namespace {

std::string finding_counts(const lint::Report& report) {
    const auto blocking =
        std::ranges::count(report.findings, lint::Severity::block, &lint::Finding::severity);
    return fmt::format(
        "{}, {}\n",
        counted(report.findings.size(), "finding"),
        counted(blocking, "of them blocks", "of them block")
    );
}

std::string github_annotation(
    lint::Severity severity,
    const std::string& file,
    int line,
    std::string_view title,
    const std::string& message
) {
    // GitHub wants the path from the top of the checkout, whatever the working directory is.
    const auto path = std::filesystem::proximate(
        std::filesystem::absolute(file), process_environment()("GITHUB_WORKSPACE").value_or(".")
    );
    return fmt::format(
        "::{} file={},line={},title={}::{}\n",
        severity == lint::Severity::block ? "error" : "warning",
        percent_escaped(path.string(), "\r\n:,"),
        line,
        title,
        percent_escaped(message, "\r\n")
    );
}

std::string lint_annotations(const lint::Report& report) {
    std::string text;
    for (const lint::Finding& finding : report.findings) {
        text += github_annotation(
            finding.severity,
            finding.file,
            finding.line,
            lint::to_string(finding.hazard),
            fmt::format("{}: {}\ninstead: {}", finding.object, finding.message, finding.safe_way)
        );
    }
    for (const lint::UnusedAllowance& allowance : report.unused) {
        text += github_annotation(
            lint::Severity::warn,
            allowance.file,
            allowance.line,
            allowance.hazard,
            "this 'allow' matches no finding; remove it"
        );
    }
    return text + finding_counts(report);
}

struct LintArguments : preflight::LintOptions {
    std::string writer_sql;
    std::string format = "text";
};

void run_lint(Context& context, LintArguments options) {
    const auto is_path = [](const std::string& target) {
        std::error_code unreadable;
        return target == "-" || std::filesystem::exists(target, unreadable);
    };
    if (options.files.directory.empty() && std::ranges::none_of(options.targets, is_path)) {
        options.files.directory = project_directory(Revisions::any);
    }
    const preflight::LintResult result = preflight::lint_targets(options);
    for (const std::string& note : result.notes) {
        std::cerr << "note: " << note << '\n';
    }
    lint::Report report = result.report;
    nlohmann::ordered_json body = preflight::lint_json(report);
    // A downgrade loses data with a mere warning only if it drops what its upgrade has added.
    std::erase_if(report.findings, [](const lint::Finding& finding) {
        return finding.direction == revision::Direction::downgrade &&
               finding.hazard == lint::Hazard::data_loss &&
               finding.severity == lint::Severity::warn;
    });
    std::string text = options.format == "github" ? lint_annotations(report) : lint_text(report);
    if (result.expanded) {
        body["files"] = result.files;
        text += fmt::format("{} checked\n", counted(result.files.size(), "PostgreSQL file"));
    } else if (result.files.empty() && result.journal_directory) {
        text.clear();
    }
    bool blocks = report.blocks();
    if (result.journal_directory) {
        const JournalCheck check =
            verify_journal_revisions(*result.journal_directory, options.writer_sql);
        body["journal"] = journal_check_json(check);
        const std::string warnings = deploy::removal_warnings(
            deploy::publication_of(*result.journal_directory, check.revisions), {}
        );
        body["journal"]["warnings"] = warnings;
        text += check.summary + warnings;
        blocks = blocks || check.failure.has_value();
    }
    print(context, body, text);
    context.exit_code = blocks ? 1 : 0;
}

}  // namespace

std::string lint_text(const lint::Report& report) {
    std::string text;
    for (const lint::Finding& each : report.findings) {
        const bool back = each.direction == revision::Direction::downgrade;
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
    return text + finding_counts(report);
}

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
    verb->add_option("--applied", options->before, "SQL of revisions applied before")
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
    Option* since = verb->add_option_function(
        "--base-ref",
        [options](const std::string& ref) { options->since = ref; },
        "check the revisions that are new or changed since the branch left this git ref"
    );
    since->type_name("REF");
    verb->add_flag(
            "--allow-edits", options->allow_edits, "only warn about edited and deleted revisions"
    )
        ->needs(since);
    verb->add_option("--format", options->format, "github prints annotations for GitHub Actions")
        ->one_of({"text", "github"})
        ->excludes("--json");
    verb->add_option(
            "target",
            options->targets,
            "SQL files, revisions, ranges FROM:TO or directories; default: all of --dir"
    )
        ->type_name("FILE.sql|REVISION");
    verb->footer(
        {.examples =
             {"tapline-central lint migrations/postgres/app/0002_tail.sql",
              "tapline-central lint --schema schema.sql --json change.sql",
              "tapline-central lint head --lineage journal --dir migrations",
              "tapline-central lint 0001:head --dir migrations",
              "tapline-central lint --base-ref origin/main --dir migrations --format github"},
         .notes = "A finding is silenced by '-- tapline: allow <hazard>: <reason>' before its "
                  "statement.\nExit codes: 0 nothing blocks, 1 a finding blocks, 2 usage or an "
                  "invalid file."}
    );
    verb->callback([&context, options] { run_lint(context, *options); });
}

}  // namespace tapline::cli
