// import-alembic: revision files from a project of Alembic, proven against what Alembic itself
// does.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/import_report.hpp"
#include "central/cli/schema/lint_text.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct ImportOptions {
    alembic::ProjectOptions project;
    std::string to;
    std::string check;
    bool incomplete = false;
    bool no_verify = false;
    int timeout_s = 300;
};

alembic::OnStep step_printer(const Context& context) {
    std::ostream& out = context.json ? std::cerr : std::cout;
    return [&out](const alembic::StepProof& step) {
        if (stop_requested()) {
            throw Error(ErrorKind::refused, "stopped", "stopped", "nothing was written");
        }
        out << proof_text(step) << std::flush;
    };
}

void refuse(
    Context& context,
    const alembic::ImportResult& result,
    const std::string& message,
    const std::string& hint
) {
    if (context.json) {
        const nlohmann::ordered_json body{
            {"kind", "not_rendered"},
            {"message", message},
            {"hint", hint},
            {"steps", missing_json(result.missing)},
            {"revisions", revisions_json(result.revisions)}};
        std::cout << json_text(nlohmann::ordered_json{{"error", body}}) << '\n';
    }
    std::cerr << fmt::format(
        "{}{}",
        missing_text(result.missing),
        render_error(program_name, {ErrorKind::refused, "not_rendered", message, hint})
    );
    context.exit_code = exit_code(ErrorKind::refused);
}

void check_files(Context& context, alembic::Project& project, const ImportOptions& options) {
    const auto proofs = alembic::verify_files(project, options.check, step_printer(context));
    print(
        context,
        {{"directory", options.check}, {"steps", proofs_json(proofs)}, {"equal", all_good(proofs)}},
        summary_text(proofs)
    );
    context.exit_code = all_good(proofs) ? 0 : 1;
}

std::string import_text(const alembic::ImportResult& result, const ImportOptions& options) {
    const std::string old = counted(result.already_imported.size(), "revision");
    if (result.revisions.empty()) {
        return fmt::format("nothing to import: {} has the project's {}\n", options.to, old);
    }
    std::string text = revisions_text(result.revisions) + missing_text(result.missing);
    if (!result.already_imported.empty()) {
        text += lint_text(result.lint);
        text += fmt::format("imported earlier and left unchanged: {}\n", old);
        if (result.heads.size() > 1) {
            text += fmt::format("the files have several heads: {}\n", joined(result.heads));
        }
    }
    text += options.no_verify ? "nothing was verified\n" : summary_text(result.proofs);
    if (const auto ids = needing_a_person(result); !ids.empty()) {
        text += fmt::format(
            "to be finished by hand: {} (docs/reference/import-alembic.md)\n", joined(ids)
        );
    }
    if (!result.written) {
        return text + "nothing was written; --incomplete writes the files as they are\n";
    }
    return text + fmt::format("{} in {}\n", counted(result.file_count, "file"), options.to);
}

void import_project(Context& context, alembic::Project& project, const ImportOptions& options) {
    alembic::ImportResult result;
    try {
        result = alembic::import_project(
            project, {options.to, options.incomplete, !options.no_verify}, step_printer(context)
        );
    } catch (const Error& error) {
        if (error.code() != "not_rendered") {
            throw;
        }
        refuse(context, result, error.what(), error.hint());
        return;
    }
    if (result.refused) {
        refuse(
            context,
            result,
            fmt::format(
                "Alembic can't render the SQL of {}", counted(result.missing.size(), "step")
            ),
            "nothing was written; --incomplete writes the rest, and replaces these steps with "
            "sections that refuse to run"
        );
        return;
    }
    const bool equal = all_good(result.proofs);
    print(
        context,
        {{"directory", options.to},
         {"written", result.written},
         {"missing", missing_json(result.missing)},
         {"verified", !options.no_verify},
         {"equal", !options.no_verify && equal},
         {"revisions", revisions_json(result.revisions)},
         {"steps", proofs_json(result.proofs)},
         {"by_hand", needing_a_person(result)},
         {"already_imported", result.already_imported},
         {"heads", result.heads},
         {"lint", preflight::lint_json(result.lint)}},
        import_text(result, options)
    );
    context.exit_code = result.missing.empty() && equal && !result.lint.blocks() ? 0 : 1;
}

}  // namespace

void add_import_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ImportOptions>();
    Command* verb = app.add_subcommand(
        "import-alembic", "convert an Alembic project to revision files and verify them"
    );
    verb->add_option(
            "project",
            options->project.directory,
            "the directory in which you run `alembic` or `flask db`"
    )
        ->required()
        ->type_name("DIR");
    Option* to = verb->add_option(
        "--dir", options->to, "a new directory for the revisions, or that of an earlier import"
    );
    Option* checked =
        verb->add_option("--verify", options->check, "only verify the files in this directory");
    to->type_name("DIR")->excludes(checked);
    checked->type_name("DIR");
    verb->add_option("--alembic", options->project.program, "the project's Alembic executable")
        ->type_name("PROGRAM");
    verb->add_option(
            "--alembic-ini", options->project.config, "the ini file; default: found in DIR"
    )
        ->type_name("FILE");
    verb->add_option(
            "--url-variable",
            options->project.url_variable,
            "the variable that gives env.py the database URL"
    )
        ->type_name("NAME")
        ->capture_default_str();
    verb->add_option("--timeout", options->timeout_s, "time limit for one Alembic run")
        ->duration(std::chrono::seconds(1))
        ->in_range(1, 86'400)
        ->capture_default_str();
    verb->add_flag(
        "--incomplete", options->incomplete, "write files even if steps are missing or differ"
    );
    verb->add_flag("--no-verify", options->no_verify, "skip verification against a database");
    add_json_option(*verb, context);
    verb->footer(
        {.examples =
             {"tapline-central import-alembic ~/bar/backend --dir migrations/bar",
              "tapline-central import-alembic ~/bar/backend --verify migrations/bar"},
         .notes = "Alembic runs against a private PostgreSQL only, never against the bar's. Exit "
                  "codes: 1 a step differs, needs a person or is blocked by lint, 3 refused "
                  "because an upgrade has no SQL."}
    );
    verb->callback([&context, options] {
        if (options->to.empty() == options->check.empty()) {
            throw Error(
                ErrorKind::usage,
                "usage",
                "either --dir or --verify is required",
                "--dir DIR creates files, --verify DIR verifies existing files"
            );
        }
        options->project.limits.time = std::chrono::seconds(options->timeout_s);
        options->project.stop = &stop_requested();
        alembic::Project project(options->project);
        if (options->check.empty()) {
            import_project(context, project, *options);
        } else {
            check_files(context, project, *options);
        }
    });
}

}  // namespace tapline::cli
