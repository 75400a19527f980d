#include "central/cli/ops/setup.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/bars.hpp"
#include "central/cli/ingest/problems_output.hpp"
#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/ops/backup_sources.hpp"
#include "central/cli/ops/change_common.hpp"
#include "central/cli/ops/setup_options.hpp"
#include "central/cli/ops/setup_questions.hpp"
#include "central/cli/support/password_input.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/fleet/devices/controllers.hpp"
#include "central/ingest/trust/address.hpp"
#include "central/ops/change/apply.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/setup/database.hpp"
#include "central/ops/setup/machine_zone.hpp"
#include "central/ops/setup/new_database.hpp"
#include "central/ops/setup/systemd.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/service/service.hpp"
#include "central/web/data/people.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/revision/errors.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/shell.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

constexpr const char* default_setup_listen = "0.0.0.0:8443";
constexpr std::chrono::minutes first_token_lifetime{60};

void throw_unless_closed(const change::ApplyResult& result) {
    const std::string& id = result.change.id;
    switch (result.outcome) {
        case change::ApplyOutcome::closed:
        case change::ApplyOutcome::split:
            return;
        case change::ApplyOutcome::gate_failed:
            throw Error(
                ErrorKind::refused,
                "gate_shut",
                fmt::format("{} can't run yet:\n{}", id, change::gates_text(result.failed_gates)),
                "fix this and run setup again"
            );
        case change::ApplyOutcome::needs_approval:
            throw Error(
                ErrorKind::refused,
                "needs_approval",
                fmt::format(
                    "{0} is rehearsed and needs approval; `change status {0}` shows the plan", id
                ),
                result.failed_gates.front().how + ", then run setup again"
            );
        case change::ApplyOutcome::rehearsal_failed:
            throw Error(
                ErrorKind::refused,
                "rehearsal_failed",
                fmt::format("the rehearsal of {} failed: {}", id, result.change.rehearsal_failure),
                "the database is unchanged; fix the cause and run setup again"
            );
        case change::ApplyOutcome::run_failed:
            throw Error(
                ErrorKind::data,
                "change_failed",
                fmt::format("{} failed: {}", id, result.change.failure.message),
                fmt::format(
                    "run setup again to resume, or roll back with `tapline-central change recover "
                    "{}`",
                    id
                )
            );
    }
}

/// A bar with tables of its own would need a flag for each, and couldn't replay its revisions.
change::ApplyResult apply_or_offer_baseline(
    const change::ChangeContext& site, const change::ApplyRequest& request
) {
    try {
        return change::apply_change(site, request);
    } catch (const change::SchemaMismatch& mismatch) {
        const auto is_own_table = [](const catalog::Finding& finding) {
            return finding.change == catalog::Change::added && finding.object.kind() == "table";
        };
        if (!request.plan.files.empty() ||
            std::ranges::none_of(mismatch.findings(), is_own_table)) {
            throw;
        }
        pg::Session session(site.connect);
        throw revision::with_hint(
            mismatch,
            "nothing was changed in the database. To keep its schema as it is, write it as your "
            "first revision, commit that, and run setup again in the same directory:\n"
            "    tapline-central baseline --dir migrations\n"
            "    git init -q && git add migrations && git commit -qm baseline" +
                catalog::exclusion_advice(session)
        );
    }
}

void check_recovery_key(const fs::path& file, setup::Problems& problems) {
    if (read_file_if_exists(file)) {
        static_cast<void>(backup::read_recovery_key(file));
    } else {
        setup::check_writable(fs::absolute(file).parent_path(), problems);
    }
}

class SetupCommand {
  public:
    SetupCommand(Context& context, const SetupOptions& options)
        : context_(context), options_(options), answers_(options.answers) {
        if (options.one_person || options.team) {
            answers_.one_person = options.one_person;
        }
        if (options.charges || options.only_records) {
            answers_.charges = options.charges;
        }
    }

    void run() {
        locate_files();
        if (const setup::Problems problems = check_prerequisites(); !problems.empty()) {
            report_problems(context_, problems, "setup");
            return;
        }
        setup::write_files(files_, answers_, url_.url);
        context_.kept_settings = read_settings(files_.config, true);
        context_.config_path = files_.config;  // backups look for the server's files beside it
        offer_recovery_key();
        if (database_.lacks_tables) {
            create_tables();
        }
        describe_database();
        const std::string& zone = context_.settings().page.zone;
        text_ += fmt::format(
            "Times and days are in the time zone {}; the setting page.zone changes that.\n", zone
        );
        if (!answers_.units.empty() &&
            parse_units(answers_.units) != context_.settings().page.units) {
            text_ +=
                "The units stay as they were. To change them: sudo tapline-central settings set "
                "page.units " +
                answers_.units + "\n";
        }
        json_ = {
            {"database", database_.name},
            {"rules", database_.rules},
            {"charges", database_.charges.value_or(true)},
            {"zone", zone},
            {"change", nullptr},
            {"url", central_url()}};
        if (database_.change) {
            migrate_database();
        }
        test_stop_at("setup.migrated");
        check_before_serving(url_.url);
        add_first_account();
        start_central();
        start_backups();
        test_stop_at("setup.started");
        text_ += key_advice_;
        describe_disk_loss();
        invite_first_tap();
        test_stop_at("setup.invited");
        print(context_, json_, text_);
    }

  private:
    void locate_files() {
        const fs::path packaged = options_.root / fs::path(default_config_path).relative_path();
        files_.config = context_.config_path.empty()
                            ? packaged
                            : fs::absolute(context_.config_path).lexically_normal();
        files_.is_packaged = files_.config == packaged;
        files_.database_url = files_.config.parent_path() / "database_url";
        context_.kept_settings = read_settings(files_.config, false);
        const TlsSettings& tls = context_.settings().tls;
        if (tls.directory.empty() && !tls.certificate.empty()) {
            files_.tls = {tls.certificate, tls.key, tls.ca, tls.ca_key};
            return;
        }
        files_.tls_directory =
            tls.directory.empty() ? files_.config.parent_path() / "tls" : fs::path(tls.directory);
        files_.tls = trust::paths_in(files_.tls_directory);
    }

    /// Besides the usual sources, setup reads the service's file and asks at the terminal.
    void find_database() {
        const auto stored = read_file_if_exists(files_.database_url);
        if (const auto named = context_.find_database(context_.settings())) {
            url_ = *named;
        } else if (stored) {
            url_ = pg::parse_database_url(*stored, files_.database_url.string());
        } else if (const std::string typed = ask_database_url(); !typed.empty()) {
            url_ = pg::parse_database_url(typed, "the answer to setup");
        } else {
            throw Error(
                ErrorKind::usage,
                "no_database",
                "no database is named",
                "set DATABASE_URL=postgresql://user:password@host/name"
            );
        }
        // The shared code of `change` and `backup` takes the database from the context.
        context_.environment = [url = url_.url](const std::string& name) {
            return name == "DATABASE_URL" ? std::optional(url) : std::nullopt;
        };
    }

    setup::Problems check_prerequisites() {
        const Settings& settings = context_.settings();
        setup::Problems problems;
        setup::collect(problems, [&] {
            find_database();
            database_ = setup::inspect_database(
                context_.connect_options(),
                settings.change.directory,
                project_directory(Revisions::postgres),
                problems
            );
        });
        setup::merge_stored_answers(files_, answers_, problems);
        check_mode(problems);
        answers_.zone = database_.has_devices ? "" : setup::machine_zone(options_.root);
        answers_.currency = answers_.currency.empty() ? settings.page.currency : answers_.currency;
        ask_open_questions(answers_, problems);
        // Whoever gives --confirm wants no questions.
        if (problems.empty() && !database_.has_devices && options_.change.confirm.empty()) {
            offer_page_and_backups(answers_, has_service());
        }
        require_copy_or_consent(answers_, problems);
        if (answers_.listen.empty()) {
            answers_.listen = default_setup_listen;
        }
        setup::collect(problems, [&] { listen_ = parse_listen(answers_.listen, true); });
        setup::collect(problems, [&] { prepare_account(); });
        setup::collect(problems, [&] {
            fleet::check_invitation({options_.controller, options_.taps, options_.bar});
        });
        setup::check_files(files_, answers_, url_.url, problems);
        setup::check_writable(settings.backup.directory, problems);
        setup::check_writable(settings.change.directory, problems);
        if (const fs::path key = recovery_key_file(); !key.empty()) {
            setup::collect(problems, [&] { check_recovery_key(key, problems); });
        }
        return problems;
    }

    void check_mode(setup::Problems& problems) {
        if (database_.charges && answers_.charges && answers_.charges != database_.charges) {
            setup::add_problem(
                problems,
                "mode_differs",
                *database_.charges ? "this database charges its guests"
                                   : "this database only records pours",
                "leave the option out; only new settling rules change that "
                "(docs/reference/settling.md)"
            );
        }
        answers_.charges = database_.charges ? database_.charges : answers_.charges;
        if (database_.lacks_tables) {
            ask_whether_to_charge(answers_, problems);
        }
    }

    void prepare_account() {
        if (answers_.account.empty()) {
            return;
        }
        page::check_account_name(answers_.account);
        password_hash_ = read_password_hash();
        if (answers_.page_listen.empty()) {
            const std::string host = answers_.listen.substr(0, answers_.listen.rfind(':'));
            answers_.page_listen = fmt::format("{}:{}", host, listen_.port + 1);
        }
    }

    /// Backups need a key to hold the server's secrets, and to be encrypted for a copy.
    [[nodiscard]] std::string recovery_key_file() const {
        const bool needs_key = options_.recovery_key.empty() && !database_.has_devices &&
                               (answers_.backs_up_nightly || !answers_.copy_command.empty());
        return needs_key ? fs::absolute("recovery.key").string() : options_.recovery_key;
    }

    [[nodiscard]] bool has_service() const {
        return files_.is_packaged && setup::has_service(options_.root);
    }

    void create_tables() {
        std::cerr << fmt::format("creating the tables in {}\n", database_.name);
        is_new_ = true;
        const bool charges = answers_.charges.value_or(true);
        setup::create_tables(context_.connect_options(), charges);
        setup::Problems problems;
        database_ = setup::inspect_database(
            context_.connect_options(), context_.settings().change.directory, "", problems
        );
        text_ += charges ? "Pours wait in quarantine until your own programs have entered guests, "
                           "cards, kegs and taps (docs/reference/charging.md).\n"
                         : "Pours are recorded in the table pour_log, and nobody is charged.\n";
    }

    void describe_database() const {
        std::cerr << fmt::format(
            "{} is at {}; the settling rules {} fit its tables\n",
            database_.name,
            database_.revisions.empty() ? "no recorded revision"
                                        : printable(joined(database_.revisions)),
            database_.rules
        );
        if (!database_.unfilled_columns.empty()) {
            std::cerr << "note: " << bar::partial_fit_text(database_.unfilled_columns) << '\n';
        }
    }

    /// Before central starts, so that its page is never without a login.
    void add_first_account() {
        json_["page"] = nullptr;
        if (answers_.account.empty()) {
            return;
        }
        pg::Session session(context_.connect_options());
        const std::string name = page::account_name(answers_.account);
        const bool is_new =
            std::ranges::count(page::list_accounts(session), name, &page::Account::name) == 0;
        if (is_new) {
            page::add_account(
                session, {name, page::Role::approve, password_hash_, ""}, revision::who()
            );
        }
        const page::Settings& page = context_.settings().page;
        const std::string own_url =
            page.key.empty()
                ? "http://" + page.listen
                : trust::https_url(answers_.names.front(), parse_listen(page.listen, true).port);
        const std::string url = page.url.empty() ? own_url : page.url;
        json_["page"] = url;
        page_advice_ = fmt::format(
            "The page is at {}. Log in as {}{}.\n",
            url,
            name,
            is_new ? "" : ", with the earlier password"
        );
    }

    void start_backups() {
        json_["nightly_backup"] = false;
        if (!answers_.backs_up_nightly) {
            return;
        }
        if (!has_service() || options_.no_start) {
            text_ += has_service()
                         ? "Start the nightly backup with:\n  systemctl enable --now "
                           "tapline-backup.timer\n"
                         : "Have this machine run `tapline-central backup take` every night.\n";
            return;
        }
        setup::enable_timers(options_.root);
        json_["nightly_backup"] = true;
        std::cerr << "taking the first backup\n";
        if (setup::run_backup_service(options_.root)) {
            text_ += "The first backup is verified, and another follows every night.\n";
        } else {
            text_ +=
                "The first backup has failed, or is still running. See `journalctl -u "
                "tapline-backup`.\n";
            context_.exit_code = 1;
        }
    }

    /// Before the change, so that its backups hold the secrets already.
    void offer_recovery_key() {
        const fs::path installed = public_key_file(context_);
        const std::string file = recovery_key_file();
        // When setup is repeated, the owner may have taken the key away, as advised.
        if (!file.empty() && (read_file_if_exists(file) || !read_file_if_exists(installed))) {
            const auto key = backup::install_recovery_key(file, installed, false);
            key_advice_ = "\n" + recovery_key_advice(file, key.fingerprint());
        } else if (!file.empty()) {
            key_advice_ = fmt::format(
                "\nThis server has a recovery key already, so {} wasn't written.\n", file
            );
        } else if (!read_file_if_exists(installed)) {
            key_advice_ = fmt::format(
                "\nTo rebuild this server from a backup, you need a recovery key. Create it with:\n"
                "  tapline-central backup key recovery.key{}\n",
                files_.is_packaged ? "" : " --config " + in_shell_quotes(files_.config)
            );
        }
    }

    [[nodiscard]] std::string central_url() const {
        return trust::https_url(answers_.names.front(), listen_.port);
    }

    void migrate_database() {
        change::ChangeContext site = options_.change.site(context_);
        site.named_by = url_.source;
        site.is_service_database = true;
        change::ApplyRequest request;
        request.plan = *database_.change;
        request.plan.accept = options_.accept;
        request.command = "run";
        request.stages = Reporter([](const std::string& line) { std::cerr << line << '\n'; });
        request.confirm = [&](const change::Change& planned, const std::string& summary) {
            std::cerr << fmt::format(
                "\n{}central will listen on {}, as {}\n\n", summary, answers_.listen, central_url()
            );
            require_word(
                database_.name,
                options_.change.confirm,
                fmt::format(
                    "{} installs tapline's schema and triggers in {}", planned.id, url_.masked
                )
            );
        };
        const change::ApplyResult result = apply_or_offer_baseline(site, request);
        throw_unless_closed(result);
        json_["change"] = result.change.id;
        text_ +=
            fmt::format("{} is closed: every step ran, and the checks passed\n", result.change.id);
    }

    void start_central() {
        const bool starts = has_service() && !options_.no_start;
        json_["serving"] = starts;
        json_["serve_command"] = nullptr;
        if (starts) {
            setup::start_service(options_.root);
            text_ += fmt::format("\nCentral is serving at {}.\n", central_url());
        } else {
            const std::string command =
                has_service() ? "systemctl enable --now tapline-central" : serve_command();
            json_["serve_command"] = command;
            text_ += fmt::format("\nThe database is ready. Start central with:\n  {}\n", command);
        }
        text_ += page_advice_;
        if (is_loopback(listen_)) {
            text_ += fmt::format(
                "Other machines can't reach {}; see `listen` in {}.\n",
                answers_.listen,
                files_.config.string()
            );
        }
    }

    [[nodiscard]] std::string serve_command() const {
        const bool needs_tls_option = files_.is_packaged && !files_.tls_directory.empty();
        return fmt::format(
            "DATABASE_URL=$(cat {}) tapline-central serve --config {}{}",
            in_shell_quotes(files_.database_url),
            in_shell_quotes(files_.config),
            needs_tls_option ? " --tls " + in_shell_quotes(files_.tls_directory) : ""
        );
    }

    void describe_disk_loss() {
        pg::Session session = connect_in_zone(context_, "");
        health::State state = health::read_server_state(session);
        state.policy = context_.settings().alerts.policy;
        const health::DiskLoss loss = health::disk_loss_of(state);
        json_["disk_loss"] = disk_loss_json(loss);
        text_ += fmt::format("\nA lost disk would cost {}.\n", disk_loss_text(loss, state.now));
        if (!state.replication.nearest && !state.policy.host_protects_data) {
            text_ += "To lose only about a second, follow docs/guides/continuous-copy.md.\n";
        }
    }

    void invite_first_tap() {
        const std::string& name = options_.controller;
        const std::string command = "tapline-agent setup " + in_shell_quotes(central_url());
        json_.update(
            {{"controller", name},
             {"agent_command", command},
             {"token", nullptr},
             {"expires_at", nullptr}}
        );
        pg::Session session(context_.connect_options());
        for (const fleet::ListedController& controller : fleet::list_controllers(session)) {
            // A new token would let another device take this one's place.
            if (controller.name == name && (controller.certificate_until || controller.last_seen)) {
                text_ += fmt::format(
                    "\n{} is {} already. For another Pi, run setup with --device NAME.\n",
                    name,
                    controller.status
                );
                return;
            }
        }
        const auto root =
            pki::Certificate::all_from_pem(trust::load(files_.tls).server_chain).back();
        const std::string note = confirm_new_bar(false, session, options_.bar);
        const auto invitation = fleet::invite(
            session, {name, options_.taps, options_.bar}, first_token_lifetime, revision::who()
        );
        text_ += note;
        const std::string token = fleet::token_of(root.fingerprint(), invitation.code);
        json_["token"] = token;
        json_["expires_at"] = invitation.expires_at;
        text_ += fmt::format(
            "\nOn the Pi ({}), run:\n  sudo {}\nand paste this token, which is valid for one use "
            "until {}:\n  {}\n{}",
            name,
            command,
            invitation.expires_at,
            token,
            is_new_ ? "For a new tap program, add --user with the name of its user.\n" : ""
        );
    }

    Context& context_;
    const SetupOptions& options_;
    setup::Answers answers_;
    setup::LocalFiles files_;
    setup::DatabaseState database_;
    pg::DatabaseUrl url_;
    ListenAddress listen_;
    bool is_new_ = false;  ///< this run has created the tables
    Json json_;
    std::string text_;
    std::string key_advice_;
    std::string page_advice_;
    std::string password_hash_;
};

}  // namespace

void report_problems(Context& context, const setup::Problems& problems, std::string_view verb) {
    const Error error(
        ErrorKind::refused,
        "prerequisites",
        counted(problems.size(), "prerequisite is", "prerequisites are") + " missing",
        fmt::format("nothing was changed; fix what is listed and run {} again", verb)
    );
    Json list = Json::array();
    for (const checks::Check& problem : problems) {
        list.push_back(
            {{"kind", problem.id}, {"message", problem.measured}, {"hint", problem.what_to_do}}
        );
        std::cerr << fmt::format("- {}\n  {}\n", problem.measured, problem.what_to_do);
    }
    std::cerr << render_error(program_name, error);
    const Json body{
        {"kind", error.code()},
        {"message", error.what()},
        {"hint", error.hint()},
        {"problems", list}};
    print(context, {{"error", body}}, "");
    context.exit_code = exit_code(error.kind());
}

void add_setup_command(Command& app, Context& context) {
    const auto options = std::make_shared<SetupOptions>();
    Command* command = add_verb(
        app,
        context,
        "setup",
        "prepare an empty or existing database, start central and invite the first tap",
        {.examples =
             {"tapline-central setup",
              "tapline-central setup --name central.example --contact 'on call, 030 123456' "
              "--one-person --confirm bar-PROD-OK"},
         .notes = "At a terminal, setup asks for what is missing. Repeat it to continue after an "
                  "interruption."}
    );
    add_setup_options(*command, *options);
    command->callback([&context, options] { SetupCommand(context, *options).run(); });
}

}  // namespace tapline::cli
