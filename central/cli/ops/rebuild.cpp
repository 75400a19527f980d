// rebuild: from a backup or the continuous copy to a serving central, on the same machine or a new
// one.
#include "central/ops/rebuild/rebuild.hpp"

#include <iostream>
#include <memory>
#include <thread>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/ops/deploy.hpp"
#include "central/cli/ops/setup.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/access/grants.hpp"
#include "central/ops/rebuild/checkout.hpp"
#include "central/ops/rebuild/report.hpp"
#include "central/ops/rebuild/settings.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/setup/systemd.hpp"
#include "central/service/service.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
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
    std::string confirm;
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
    const rebuild::Layout& layout = request.layout;
    request.keeps_files = options.from.empty();
    request.source.storage.place = request.keeps_files ? layout.backups.string() : options.from;
    for (const fs::path& file :
         {layout.beside_config("rclone.conf"), fs::absolute("rclone.conf")}) {
        request.source.storage.rclone_config =
            fs::exists(file) ? file : request.source.storage.rclone_config;
    }
    request.copy.script = options.root / fs::path("usr/share/tapline/copy/restore");
    request.copy.zone = context.settings().page.zone == "UTC" ? "" : context.settings().page.zone;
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
    request.may_administer =
        !request.server && options.root == "/" && ::geteuid() == 0 && layout.is_packaged;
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

/// Those that are on return at about the same time, so it doesn't wait long for one that is off.
rebuild::Report wait_for_devices(const rebuild::Rebuild& rebuilt, int wait_s) {
    using std::chrono::steady_clock;
    constexpr std::chrono::milliseconds poll_interval{500};
    constexpr std::chrono::seconds wait_for_next{15};
    const auto limit = steady_clock::now() + std::chrono::seconds(wait_s);
    auto deadline = limit;
    pg::Session session(rebuilt.database());
    rebuild::Report report = rebuild::read_report(session, rebuilt.progress());
    if (wait_s > 0 && !report.is_complete()) {
        std::cerr << fmt::format(
            "central is serving; waiting up to {} s for the devices\n", wait_s
        );
    }
    for (std::size_t back = 0;
         !report.is_complete() && !stop_requested() && steady_clock::now() < deadline;) {
        if (std::exchange(back, report.returned.size()) < report.returned.size()) {
            deadline = std::min(limit, steady_clock::now() + wait_for_next);
        }
        std::this_thread::sleep_for(poll_interval);
        report = rebuild::read_report(session, rebuilt.progress());
    }
    return report;
}

/// Returns the context of a command in the rebuilt database. It connects as central does, so that
/// new tables have their usual owner, unless central's role is restricted.
Context in_rebuilt_database(Context context, const rebuild::Rebuild& rebuilt) {
    std::string url = rebuilt.database().url;
    try {
        const std::string stored = context.stored_database().value_or(context.database()).url;
        pg::Session session({.url = stored});
        url = access::may_change_schema(session) ? stored : url;
    } catch (const Error& error) {
        spdlog::debug("only the service can use its URL: {}", error.what());
    }
    context.database_url_flag.clear();
    context.environment = [url, others = context.environment](const std::string& name) {
        return name == "DATABASE_URL" ? url : others(name);
    };
    context.text_to_stderr = true;
    context.json = false;
    return context;
}

/// Returns what is left to do, or "". Going back to an earlier time may be meant to leave a
/// deployment behind, and a drill starts nothing.
std::string repeat_deployments(
    Context& context, const RebuildOptions& options, const rebuild::Rebuild& rebuilt
) {
    constexpr const char* advice =
        "`tapline-central deploy --recorded` repeats the lost deployments";
    Context step = in_rebuilt_database(context, rebuilt);
    if (pg::Session session(rebuilt.database()); !access::is_production(session)) {
        return {};
    }
    if (options.no_start || !options.request.copy.until.empty()) {
        return fmt::format("{}, if you want them", advice);
    }
    try {
        deploy_recorded(step, options.confirm, std::chrono::seconds(options.wait_s));
    } catch (const Error& error) {
        std::cerr << render_error(program_name, error);
        context.exit_code = exit_code(error.kind());
        return error.hint();
    }
    context.exit_code = step.exit_code;
    return step.exit_code == 0 ? "" : advice;
}

/// Shows what it has found, and asks before it replaces a database.
void confirm_rebuild(RebuildOptions& options, const rebuild::Rebuild& server) {
    const rebuild::Progress& progress = server.progress();
    const std::string found = fmt::format(
        "rebuilding {} from {}{}",
        printable(progress.database),
        progress.source_text(),
        progress.kept_database
            ? ""
            : fmt::format("; what was entered after {:.19}Z is lost", progress.taken_at)
    );
    // A new server doesn't know the bar's time zone yet.
    const bool is_local = terminal_columns() && options.from.empty();
    std::cerr << (is_local ? with_local_times(found, false) : found) << '\n';
    if (!server.set_aside_as().empty()) {
        require_word(
            progress.database,
            options.confirm,
            fmt::format(
                "{} exists, and will be set aside as {}",
                printable(progress.database),
                printable(server.set_aside_as())
            )
        );
        options.confirm = word_for(progress.database);
    }
}

std::string rebuild_notes(const rebuild::Progress& progress) {
    std::string text;
    for (const std::string& note : progress.notes) {
        text += fmt::format("note: {}\n", note);
    }
    return text;
}

struct RebuiltService {
    std::string command;        ///< that starts central; empty if it has been started
    std::string obstacle;       ///< what it waits for; mostly empty
    std::string deployments{};  ///< what is left to do about them; mostly empty
    std::string checkout{};     ///< a sentence, if there was none

    [[nodiscard]] bool is_serving() const { return command.empty() && obstacle.empty(); }
};

void print_rebuilt(
    const Context& context,
    const rebuild::Layout& layout,
    const rebuild::Progress& progress,
    const rebuild::Report& report,
    const RebuiltService& service
) {
    const auto& [serve_command, obstacle, deployments, checkout] = service;
    std::string text =
        rebuild_notes(progress) +
        fmt::format(
            "\nThe {} of {} was rebuilt from {}.\n",
            progress.kept_database && backup::begun_at(progress.backup) ? "setup" : "server",
            printable(progress.database),
            progress.source_text()
        );
    if (!progress.roles.empty()) {
        text += fmt::format("Roles created: {}.\n", printable(joined(progress.roles)));
    }
    if (fs::exists(layout.revisions)) {
        text += fmt::format("The revision files are in {}.\n", layout.revisions.string());
    }
    text += checkout.empty() ? "" : checkout + "\n";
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
    if (const std::string& next = obstacle.empty() ? deployments : obstacle; !next.empty()) {
        text += fmt::format("\nnext: {}\n", next);
        notes.push_back(next);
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

void run_rebuild(Context& context, RebuildOptions options) {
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
                progress.source_text()
            )
        );
        return;
    }
    confirm_rebuild(options, server);
    server.restore();
    context.config_path = request.layout.config;
    context.kept_settings.reset();
    const Settings& settings = context.settings();
    server.adopt_records(change::change_author(settings.change));
    server.require_service_login();
    const auto read_obstacle = [&server] {
        pg::Session session(server.database());
        return change::obstacle_text(session);
    };
    RebuiltService service{"", read_obstacle()};
    if (service.obstacle.empty()) {
        check_before_serving(server.database().url);
    }
    service.command = start_rebuilt(settings, options, request.layout);
    std::ignore = wait_for_devices(server, service.is_serving() ? options.wait_s : 0);
    service.deployments = repeat_deployments(context, options, server);
    service.obstacle = read_obstacle();
    if (request.layout.is_packaged && !request.keeps_files && find_project_directory().empty()) {
        service.checkout = rebuild::make_checkout(
            request.layout.changes / "revisions/deployed",
            options.root / fs::path("root") / progress.database,
            operator_name()
        );
    }
    const auto report = wait_for_devices(server, 0);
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
        "recover a lost or damaged database or server, and start central",
        {.examples =
             {"tapline-central rebuild",
              "tapline-central rebuild --copy spare.example --until '2027-01-09 20:15'",
              "tapline-central rebuild --source offsite:tapline --recovery-key recovery.key"},
         .notes = "It deletes nothing. Repeat it to continue after an interruption. See "
                  "docs/runbooks/restore.md."}
    );
    verb->add_option(
            "--source",
            options->from,
            "an rclone remote or a directory; default: this server's backups"
    )
        ->type_name("PATH");
    const Option* copy =
        verb->add_option("--copy", request.copy.place, "the continuous copy's machine or directory")
            ->type_name("HOST");
    verb->add_option("--until", request.copy.until, "go back to just before this time")
        ->type_name("TIME")
        ->needs(copy);
    verb->add_flag(
            "--accept-damage", request.copy.accepts_damage, "stop at the copy's first damage"
    )
        ->needs(copy);
    add_confirm_option(*verb, options->confirm);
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
    )
        ->excludes("--copy");
    verb->add_flag("--check", request.check_only, "only read the backup and list what is missing");
    verb->add_flag("--no-start", options->no_start, "only print the command that starts central");
    verb->add_option("--root", options->root, "where /etc and systemd are, for tests")->hidden();
    verb->callback([&context, options] { run_rebuild(context, *options); });
}

}  // namespace tapline::cli
