// rebuild: from a backup to a serving central on a new machine.
#include "central/ops/rebuild/rebuild.hpp"

#include <iostream>
#include <memory>
#include <thread>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/ops/setup.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/ops/rebuild/report.hpp"
#include "central/ops/rebuild/settings.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/setup/systemd.hpp"
#include "central/service/service.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

struct RebuildOptions {
    rebuild::Request request;
    std::string from;
    std::string key_file;
    std::string ca_key_file;
    std::string state_directory;
    std::string root = "/";
    int wait_s = 90;
    bool no_start = false;
};

/// Also loads the settings. A central.toml that the operator has written decides on the
/// directories.
rebuild::Layout rebuild_layout(Context& context, const RebuildOptions& options) {
    const fs::path packaged = options.root / fs::path(default_config_path).relative_path();
    rebuild::Layout layout;
    layout.config = context.config_path.empty()
                        ? packaged
                        : fs::absolute(context.config_path).lexically_normal();
    layout.is_packaged = layout.config == packaged;
    const Settings& settings = context.kept_settings.emplace(read_settings(layout.config, false));
    fs::path state = layout.config.parent_path();
    if (!options.state_directory.empty()) {
        state = fs::absolute(options.state_directory);
    } else if (layout.is_packaged) {
        state = options.root / fs::path(default_backup_directory).parent_path().relative_path();
    }
    const bool is_written = rebuild::has_settings(read_file_if_exists(layout.config).value_or(""));
    layout.backups = is_written ? fs::absolute(settings.backup.directory) : state / "backups";
    layout.changes = is_written ? fs::absolute(settings.change.directory) : state / "changes";
    layout.revisions = state / "revisions";
    layout.tls = settings.tls.directory.empty() ? layout.beside_config("tls")
                                                : fs::absolute(settings.tls.directory);
    return layout;
}

rebuild::Request rebuild_request(Context& context, const RebuildOptions& options) {
    rebuild::Request request = options.request;
    request.layout = rebuild_layout(context, options);
    request.source.path = options.from.empty() ? "." : options.from;
    if (!options.key_file.empty()) {
        request.source.key = backup::read_recovery_key(options.key_file);
    }
    if (!options.ca_key_file.empty()) {
        request.ca_key = pki::Key::from_pem(read_file(options.ca_key_file)).pem();
    }
    if (!request.listen.empty()) {
        static_cast<void>(parse_listen(request.listen, true));
    }
    request.server = context.find_database(context.settings());
    request.work.connect.application_name = "tapline rebuild";
    request.work.connect.unlimited = true;
    request.work.reporter = Reporter([](const std::string& line) { std::cerr << line << '\n'; });
    request.work.stop = &stop_requested();
    return request;
}

/// Returns the command that starts central, or "" if it is serving now.
std::string start_rebuilt(
    const Settings& settings, const RebuildOptions& options, const rebuild::Layout& layout
) {
    if (layout.is_packaged && setup::has_service(options.root)) {
        if (options.no_start) {
            return "systemctl enable --now tapline-central tapline-backup.timer "
                   "tapline-remind.timer";
        }
        setup::start_service(options.root);
        setup::enable_timers(options.root);
        return {};
    }
    const bool needs_tls_option = settings.tls.directory.empty() &&
                                  settings.tls.certificate.empty() && fs::exists(layout.tls);
    return fmt::format(
        "DATABASE_URL=$(cat {}) tapline-central serve --config {}{}",
        in_shell_quotes(layout.beside_config("database_url")),
        in_shell_quotes(layout.config),
        needs_tls_option ? " --tls " + in_shell_quotes(layout.tls) : ""
    );
}

rebuild::Report wait_for_devices(const rebuild::Rebuild& rebuilt, int wait_s) {
    constexpr std::chrono::milliseconds poll_interval{500};
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(wait_s);
    pg::Session session(rebuilt.database());
    rebuild::Report report = rebuild::read_report(session, rebuilt.progress());
    if (wait_s > 0 && !report.is_complete()) {
        std::cerr << fmt::format(
            "central is serving; waiting up to {} s for the devices\n", wait_s
        );
    }
    while (!report.is_complete() && !stop_requested() && std::chrono::steady_clock::now() < deadline
    ) {
        std::this_thread::sleep_for(poll_interval);
        report = rebuild::read_report(session, rebuilt.progress());
    }
    return report;
}

std::string rebuild_notes(const rebuild::Progress& progress) {
    std::string text;
    for (const std::string& note : progress.notes) {
        text += fmt::format("note: {}\n", note);
    }
    return text;
}

struct RebuiltService {
    std::string command;   ///< that starts central; empty if it has been started
    std::string obstacle;  ///< what it waits for; mostly empty

    [[nodiscard]] bool is_serving() const { return command.empty() && obstacle.empty(); }
};

void print_rebuilt(
    const Context& context,
    const rebuild::Layout& layout,
    const rebuild::Progress& progress,
    const rebuild::Report& report,
    const RebuiltService& service
) {
    const auto& [serve_command, obstacle] = service;
    std::string text =
        rebuild_notes(progress) + fmt::format(
                                      "\nThe {} of {} was rebuilt from the backup {}.\n",
                                      progress.kept_database ? "setup" : "server",
                                      printable(progress.database),
                                      progress.backup
                                  );
    if (!progress.roles.empty()) {
        text += fmt::format("Roles created: {}.\n", printable(joined(progress.roles)));
    }
    if (fs::exists(layout.revisions)) {
        text += fmt::format("The revision files are in {}.\n", layout.revisions.string());
    }
    if (const auto server = read_file_if_exists(trust::paths_in(layout.tls).certificate)) {
        text += fmt::format(
            "The devices must reach this machine as {}.\n",
            printable(joined(pki::Certificate::from_pem(*server).names(), " or "))
        );
    }
    text += rebuild::report_text(report, progress);
    if (!serve_command.empty()) {
        text += fmt::format("\nStart central with:\n  {}\n", serve_command);
    } else {
        text += fmt::format(
            "\nCentral is {}, and nightly backups are on.\n",
            obstacle.empty() ? "serving" : "waiting"
        );
    }
    std::vector<std::string> notes = progress.notes;
    if (!obstacle.empty()) {
        text += fmt::format("\nnext: {}\n", obstacle);
        notes.push_back(obstacle);
    }
    const Json lost{
        {"from", report.lost_from},
        {"until", report.lost_until},
        {"gap", report.gap ? Json(*report.gap) : Json()},
        {"resent_pours", report.resent_pours},
        {"outstanding_pours", report.outstanding_pours}};
    const Json json{
        {"backup", progress.backup},
        {"database", progress.database},
        {"notes", notes},
        {"roles", progress.roles},
        {"lost", report.lost_from.empty() ? Json() : lost},
        {"returned", report.returned},
        {"absent", report.absent},
        {"pending", report.pending},
        {"serving", service.is_serving()},
        {"serve_command", serve_command.empty() ? Json() : Json(serve_command)}};
    print(context, json, terminal_columns() ? with_local_times(text, false) : text);
}

void run_rebuild(Context& context, const RebuildOptions& options) {
    forbid_core_dumps();
    const rebuild::Request request = rebuild_request(context, options);
    rebuild::Rebuild server(request);
    if (const setup::Problems problems = server.check(); !problems.empty()) {
        report_problems(context, problems, "rebuild");
        return;
    }
    const rebuild::Progress& progress = server.progress();
    if (request.check_only) {
        print(
            context,
            {{"backup", progress.backup},
             {"database", progress.database},
             {"notes", progress.notes}},
            fmt::format(
                "{}This machine is ready for a rebuild from {}.\n",
                rebuild_notes(progress),
                progress.backup
            )
        );
        return;
    }
    std::cerr << fmt::format("rebuilding from the backup {}\n", progress.backup);
    server.restore();
    context.config_path = request.layout.config;
    context.kept_settings.reset();
    const Settings& settings = context.settings();
    server.adopt_records(change::change_author(settings.change));
    server.require_service_login();
    pg::Session session(server.database());
    RebuiltService service{"", change::obstacle_text(session)};
    if (service.obstacle.empty()) {
        check_before_serving(server.database().url);
    }
    service.command = start_rebuilt(settings, options, request.layout);
    const auto report = wait_for_devices(server, service.is_serving() ? options.wait_s : 0);
    print_rebuilt(context, request.layout, progress, report, service);
}

}  // namespace

void add_rebuild_command(Command& app, Context& context) {
    const auto options = std::make_shared<RebuildOptions>();
    rebuild::Request& request = options->request;
    Command* verb = add_verb(
        app,
        context,
        "rebuild",
        "rebuild a lost server from its backups, and start central",
        {.examples =
             {"tapline-central rebuild --source copy --recovery-key recovery.key --database-url "
              "postgresql:///postgres",
              "tapline-central rebuild --source backups --ca-key ca.key --name central.example"},
         .notes = "It overwrites nothing. Repeat it to continue after an interruption. See "
                  "docs/runbooks/lost-server.md."}
    );
    verb->add_option("--source", options->from, "the off-site copy, or a backup directory")
        ->type_name("PATH")
        ->required();
    verb->add_option("--recovery-key", options->key_file, "the recovery key")->type_name("FILE");
    verb->add_option("--backup", request.source.id, "the backup to use; default: the newest")
        ->type_name("ID");
    verb->add_option("--ca-key", options->ca_key_file, "the CA's key, for a backup without keys")
        ->type_name("FILE");
    verb->add_option("--name", request.names, "with --ca-key: what agents connect to; repeatable")
        ->type_name("HOST");
    verb->add_option("--listen", request.listen, "local address; default: the backup's")
        ->type_name("HOST:PORT");
    verb->add_option(
            "--state-dir",
            options->state_directory,
            "where backups, change records and revision files go"
    )
        ->type_name("DIR");
    verb->add_option("--jobs", request.jobs, "number of parallel restore connections")
        ->in_range(1, 32)
        ->show_default("2");
    verb->add_option("--timeout", options->wait_s, "how long to wait for the devices")
        ->duration(std::chrono::seconds(1))
        ->in_range(0, 3'600)
        ->show_default("90");
    verb->add_flag(
        "--keep-database",
        request.keep_database,
        "the database has survived; restore only the files"
    );
    verb->add_flag("--check", request.check_only, "only read the backup and list what is missing");
    verb->add_flag("--no-start", options->no_start, "only print the command that starts central");
    verb->add_option("--root", options->root, "where /etc and systemd are, for tests")->hidden();
    verb->callback([&context, options] { run_rebuild(context, *options); });
}

}  // namespace tapline::cli
