#include <algorithm>
#include <array>
#include <filesystem>
#include <iostream>
#include <optional>
#include <string_view>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/command_audit.hpp"
#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/takings.hpp"
#include "central/cli/jobs.hpp"
#include "central/cli/ops/setup.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/fleet_text.hpp"
#include "central/cli/support/production_hints.hpp"
#include "central/db/compat/contract.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/schema/preflight/blockers.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/revision/errors.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/fitted_stream.hpp"

namespace tapline::cli {

namespace {

constexpr const char* about =
    "Receives the pours of all taps, settles them in PostgreSQL, and migrates its schema.";
/// These print prose and tables. Others may print SQL or files, which must stay as they are.
constexpr std::string_view prose_commands =
    " status devices pours quarantine takings reconcile backup bars rollout people kegs "
    "doctor hold tls erase deploy history change ";

/// A role that may not do it is a gate that says no, wherever it stands.
int exit_code_of(const Error& error) {
    return error.code() == "insufficient_privilege" ? exit_code(ErrorKind::refused)
                                                    : exit_code(error.kind());
}

/// PostgreSQL's words come in several lines; a program reads one.
std::string one_line(std::string_view text) {
    std::vector<std::string> parts;
    for (const std::string& line : split_at(text, '\n')) {
        if (const auto begin = line.find_first_not_of(" \t"); begin != std::string::npos) {
            parts.push_back(line.substr(begin));
        }
    }
    return joined(parts, "; ");
}

int report_error(const Context& context, const Error& error) {
    const auto* blocked = dynamic_cast<const compat::Blocked*>(&error);
    if (context.json) {
        nlohmann::ordered_json body{{"kind", error.code()}, {"message", one_line(error.what())}};
        if (!error.hint().empty()) {
            body["hint"] = error.hint();
        }
        if (!error.sqlstate().empty()) {
            body["sqlstate"] = error.sqlstate();
        }
        if (blocked != nullptr) {
            body["blockers"] = preflight::blockers_json(blocked->blockers());
        }
        if (const auto* no_space = dynamic_cast<const hold::NoSpace*>(&error)) {
            body["journals"] = keepers_json(no_space->full());
        }
        std::cout << json_text(nlohmann::ordered_json{{"error", body}}) << '\n';
    }
    if (blocked != nullptr) {
        std::cerr << blockers_text(blocked->blockers());
    }
    std::cerr << render_error(program_name, error);
    return exit_code_of(error);
}

}  // namespace

void add_commands(Command& app, Context& context, std::string_view wanted) {
    constexpr std::array families{
        add_status_command,    add_setup_command,   add_serve_verb,         add_doctor_command,
        add_settings_commands, add_revision_verbs,  add_catalog_verbs,      add_pours_commands,
        add_quarantine_verbs,  add_reconcile_verb,  add_retention_commands, add_lint_verb,
        add_verify_verb,       add_import_verb,     add_import_pours_verb,  add_people_verbs,
        add_recognise_verb,    add_accepted_verb,   add_environment_verb,   add_rules_commands,
        add_access_verbs,      add_hold_verbs,      add_tls_verbs,          add_controllers_verbs,
        add_bars_commands,     add_kegs_commands,   add_alerts_commands,    add_rollout_commands,
        add_backup_verbs,      add_rebuild_command, add_deploy_command,     add_change_verbs,
        add_rekey_commands,    add_audit_verbs,     add_takings_command,    add_uninstall_command,
        add_baseline_command,  add_gap_commands,
    };
    for (const auto add : families) {
        add(app, context);
        if (app.find_subcommand(std::string(wanted)) != nullptr) {
            return;
        }
    }
}

void add_database_options(Command& verb, Context& context) {
    verb.add_option("--config", context.config_path, "configuration file")
        ->type_name("FILE")
        ->show_default(default_config_path);
    verb.add_option(
            "--database-url",
            context.database_url_flag,
            "overrides DATABASE_URL; must not contain a password"
    )
        ->type_name("URL");
}

void add_json_option(Command& verb, Context& context) {
    verb.add_flag("--json", context.json, "print JSON");
}

void add_common_options(Command& verb, Context& context) {
    add_json_option(verb, context);
    add_database_options(verb, context);
}

int run_program(int argc, char** argv) {
    // The default logger writes to stdout, where it would break a command's JSON. Tests run several
    // commands in one process.
    if (spdlog::get(program_name) == nullptr) {
        start_logging(program_name, "warn");
    }
    static const Reporter terminal([](const std::string& line) { std::cerr << line + '\n'; });
    change::set_reporter(&terminal);
    Context context;
    context.config_path = context.environment("TAPLINE_CENTRAL_CONFIG").value_or("");
    const std::string typed_command = argc > 1 ? argv[1] : "";
    CommandLine line(program_name, about);
    Command& app = line.program();
    add_commands(app, context, typed_command);
    arrange_by_job(app);
    line.overview(first_help);
    line.settings_help(settings_help);
    CommandAudit audit;
    line.before_command([&](const Command& command) {
        context.is_gated = !works_on_any_schema(command);
        audit.begin(context, command);
    });
    try {
        const std::vector<std::string_view> arguments(argv, argv + argc);
        context.json = std::ranges::contains(arguments, "--json");
        std::optional<FittedStream> output;
        std::optional<FittedStream> errors;
        if (prose_commands.find(' ' + typed_command + ' ') != std::string_view::npos &&
            !context.json && !std::ranges::contains(arguments, "--csv") &&
            !std::ranges::contains(arguments, "--help")) {
            output.emplace(std::cout, STDOUT_FILENO);
            errors.emplace(std::cerr, STDERR_FILENO);
        }
        const bool has_run = line.run(argc, argv);
        audit.finish(context, context.exit_code == 0 ? "done" : "unfinished");
        return has_run ? context.exit_code : exit_code(ErrorKind::usage);
    } catch (const Error& error) {
        audit.finish(context, error.code());
        // With --current no database is asked.
        if (line.given_option("--current").empty()) {
            if (const auto hint = production_hint(context, line.given_option("--dir"), error)) {
                return report_error(context, revision::with_hint(error, *hint));
            }
        }
        return report_error(context, error);
    } catch (const std::filesystem::filesystem_error& failure) {
        const Error error(
            ErrorKind::storage,
            "io_error",
            printable(failure.path1().string()) + ": " + failure.code().message(),
            failure.code() == std::errc::permission_denied
                ? "run this command with sudo, or as a user who may use that path"
                : "check that path and its disk"
        );
        audit.finish(context, error.code());
        return report_error(context, error);
    }
}

}  // namespace tapline::cli
