// The commands `doctor` and `doctor forget`.
#include <memory>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "central/cli/serve.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/credentials.hpp"
#include "central/cli/support/doctor_scope.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/web/page_options.hpp"
#include "central/ingest/fleet/devices/centrals.hpp"
#include "central/ops/doctor/nightly.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

std::optional<trust::Paths> doctor_tls(const Context& context, const std::string& flag) {
    const TlsSettings& tls = context.settings().tls;
    if (!flag.empty() || !tls.directory.empty()) {
        return trust::paths_in(flag.empty() ? tls.directory : flag);
    }
    if (!tls.certificate.empty()) {
        return trust::Paths{tls.certificate, tls.key, tls.ca, tls.ca_key};
    }
    if (auto handed = credential_tls(context.environment)) {
        return handed;
    }
    const auto beside = context.beside_config("tls");
    const bool in_use = std::filesystem::exists(beside) && !std::filesystem::is_empty(beside);
    return in_use ? std::optional(trust::paths_in(beside)) : std::nullopt;
}

/// If the file can't be read, the other checks go on with the defaults.
central_doctor::Report check_central_settings(Context& context, const std::string& tls_directory) {
    central_doctor::Report report;
    try {
        report = central_doctor::Report(context.settings().alerts.ignore);
        ServeFlags flags;
        flags.tls.directory = tls_directory;
        check_serve_settings(context, flags);
        report.add({"settings", central_doctor::Verdict::ok, "valid"});
    } catch (const Error& error) {
        if (!context.kept_settings) {
            context.kept_settings.emplace();
        }
        report.add_error("settings", error);
    }
    return report;
}

void print_doctor_report(const Context& context, const central_doctor::Report& report) {
    // A subject here is a key, such as a gap's number, and would make a poor heading.
    std::vector<checks::Check> listed = report.checks();
    for (checks::Check& check : listed) {
        check.subject.clear();
    }
    std::string text = checks::report_text(std::move(listed), true);
    text += "`tapline-central status` also checks kegs, takings and changes.\n";
    print(
        context,
        {{"checks", checks::checks_json(report.checks())},
         {"exit_code", checks::exit_code_of(report.checks())}},
        text
    );
}

void run_doctor(Context& context, const std::string& tls_directory, bool is_full) {
    central_doctor::Report report = check_central_settings(context, tls_directory);
    central_doctor::Scope scope = doctor_scope(context);
    scope.tls = [&] { return doctor_tls(context, tls_directory); };
    const Settings& settings = context.settings();
    if (const std::string& name = settings.page.certificate;
        !settings.page.listen.empty() && !name.empty() && !is_only_for_service(context, name)) {
        scope.page_certificate = page_file(context, name);
    }
    scope.has_run_nightly = is_full;
    if (is_full) {
        report.attempt("nightly", [&] {
            central_doctor::run_nightly_checks(scope, context.connect_options(), report);
        });
    }
    central_doctor::examine(scope, report);
    print_doctor_report(context, report);
    context.exit_code = checks::exit_code_of(report.checks());
}

void run_doctor_forget(const Context& context, const std::string& name) {
    pg::Session session(context.connect_options());
    fleet::forget_central(session, name);
    print(context, {{"forgotten", name}}, printable(name) + " is forgotten\n");
}

}  // namespace

void add_doctor_command(Command& app, Context& context) {
    Command* command = add_verb(app, context, "doctor", "check the server and suggest fixes");
    const auto tls = std::make_shared<std::string>();
    command->add_option("--tls", *tls, "the directory given to `serve --tls`, if any")
        ->type_name("DIR");
    const auto is_full = std::make_shared<bool>(false);
    command->add_flag(
        "--full", *is_full, "also run the nightly checks now, and store their results"
    );

    const auto name = std::make_shared<std::string>();
    Command* forget =
        add_verb(*command, context, "forget", "stop reporting a central that is gone for good");
    forget->add_option("name", *name, "as the doctor shows it")->type_name("NAME")->required();
    forget->callback([&context, name] { run_doctor_forget(context, *name); });

    command->footer(
        {.examples =
             {"sudo tapline-central doctor", "tapline-central doctor forget old-server:8443"},
         .notes = "Checks database, replication, rules, certificates, backups, disks and clock. "
                  "Without --full it writes nothing. It also works while the database is "
                  "down.\nExit codes: 0 healthy, 1 a warning, 2 usage, 5 something has failed."}
    );
    command->callback([&context, command, tls, is_full] {
        if (!command->got_subcommand()) {
            run_doctor(context, *tls, *is_full);
        }
    });
}

}  // namespace tapline::cli
