// `deploy` takes PostgreSQL and the fleet to the heads of the migrations directory. It plans from
// what it finds, so the same command continues anywhere.
#include "central/cli/ops/deploy.hpp"

#include <iostream>
#include <memory>

#include <unistd.h>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/rollout_output.hpp"
#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/ops/change_apply.hpp"
#include "central/cli/ops/change_plan.hpp"
#include "central/cli/schema/revision_verbs.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/fleet_text.hpp"
#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/ops/deploy/own_upgrade.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/deploy/run.hpp"
#include "central/ops/deploy/undo.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "central/ops/setup/systemd.hpp"
#include "central/service/start_checks.hpp"
#include "common/command_line.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "common/system/output.hpp"
#include "common/system/temporary_directory.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

/// The package's installation leaves this file if it couldn't restart the service yet.
constexpr const char* outdated_service_stamp = "/run/tapline-central.outdated";

struct DeployOptions : deploy::Request {
    ApplyOptions apply;
    std::string timeout_text = "10m";
    bool is_recorded = false;
};

class TerminalOperator final : public deploy::Operator {
  public:
    /// The steps print for people, so with --json that goes to stderr.
    TerminalOperator(const Context& context, const DeployOptions& options)
        : context_(context), apply_(options.apply), directory_(options.directory) {
        context_.text_to_stderr = std::exchange(context_.json, false);
    }

    [[nodiscard]] change::ChangeContext site() const {
        change::ChangeContext site = apply_.common.site(context_);
        site.settings.directory = apply_.common.changes(context_);
        return site;
    }

    void report(std::string_view lines) override {
        (context_.text_to_stderr ? std::cerr : std::cout)
            << (terminal_columns() ? with_local_times(lines, true) : std::string(lines))
            << std::flush;
    }

    void warn(std::string_view lines) override { std::cerr << lines; }

    void show_devices(const std::vector<rollout::JournalStatus>& changed) override {
        constexpr std::size_t max_lines = 10;
        std::vector<std::string> lines;
        lines.reserve(changed.size());
        for (const rollout::JournalStatus& status : changed) {
            lines.push_back("  " + rollout_device_text(status));
        }
        report(lines.empty() ? "" : first_few(lines, max_lines, "\n") + "\n");
    }

    void show_rollout(const rollout::Overview& overview) override {
        report(rollout_text(overview));
    }

    void show_blockers(const std::vector<compat::Blocker>& blockers) override {
        report(blockers_text(blockers));
    }

    [[nodiscard]] bool is_asked(bool is_production) const override {
        return is_production ? apply_.common.confirm.empty() && can_ask_for_word()
                             : !context_.text_to_stderr && Confirmation().asks(context_);
    }

    bool agrees(const std::string& question) override {
        return is_asked(false) && ask_yes_or_no(question + " [y/N]") == true;
    }

    void require_word(const std::string& database, const std::string& what) override {
        cli::require_word(database, apply_.common.confirm, what);
        apply_.common.confirm = word_for(database);
    }

    void require_yes() override {
        Confirmation{.yes = !is_asked(false)}.require(context_, [] { return ""; });
    }

    std::optional<Error> verify_journal_revisions() override {
        const JournalCheck check = check_journal_revisions(directory_);
        warn(check.untested ? "" : check.summary);
        return check.untested;
    }

    void migrate(const revision::LineageSelection& files, const migration::Request& request)
        override {
        RevisionOptions options;
        options.lineage = files.lineage;
        options.directory = files.directory;
        options.targets = {request.target};
        options.is_rehearsed = request.is_rehearsed;
        cli::migrate(context_, options, request.direction);
    }

    change::ApplyResult apply_change(
        const change::PlanRequest& request, const std::function<void()>& on_confirmed
    ) override {
        apply_.plan = request;
        change::ApplyResult result = apply_and_report(context_, apply_, on_confirmed);
        if (!deploy::stop_of_change(result)) {
            apply_.common.confirm = word_for(result.change.planned().database);
        }
        return result;
    }

    void restart_outdated_service() override {
        std::error_code ignored;
        if (!std::filesystem::exists(outdated_service_stamp, ignored)) {
            return;
        }
        // Another database says nothing about that of the service.
        if (::geteuid() != 0 || !site().is_service_database) {
            warn("note: `sudo tapline-central deploy` restarts this machine's outdated central\n");
            return;
        }
        pg::Session session(context_.connect_options());
        if (const auto obstacle = obstacle_in_schema(session)) {
            warn(fmt::format(
                "warning: central still runs the earlier package, because the new one couldn't "
                "settle: {}. Once that is mended, run `sudo tapline-central deploy` again\n",
                *obstacle
            ));
            return;
        }
        setup::restart_running_service("/");
        std::filesystem::remove(outdated_service_stamp, ignored);
        warn("restarted central, which still ran the earlier package\n");
    }

    void undo_change(const std::string& id, const deploy::Request& request) override {
        ChangeOptions options = apply_.common;
        options.id = id;
        options.revisions = directory_;
        cli::undo_change(
            context_, options, request.lose, request.by_downgrade, apply_.run.migration.hold
        );
    }

  private:
    Context context_;
    ApplyOptions apply_;
    std::string directory_;
};

std::string changed_text(const std::vector<std::string>& changed) {
    return changed.empty() ? "This run has changed no revision."
                           : "This run isn't finished. " + joined(changed, " ");
}

void print_outcome(
    Context& context, const deploy::Deployment& deployment, const deploy::Stop& end
) {
    const bool waits = end.exit_code == deploy::waits_exit_code;
    const char* success = deployment.request.dry_run ? "planned" : "done";
    const char* failure = waits ? "waiting" : "failed";
    const std::vector<std::string> changed = deployment.read_changed();
    Json json{
        {"outcome", end.exit_code == 0 ? success : failure},
        {"reason", end.reason},
        {"message", end.text},
        {"changed", changed},
        {"not_rehearsed", deployment.not_rehearsed},
        {"steps", Json::array()}};
    for (const deploy::Step& step : deployment.steps) {
        json["steps"].push_back(
            {{"kind", to_string(step.kind)},
             {"target", step.target},
             {"revisions", step.revisions},
             {"contract", step.is_contract}}
        );
    }
    context.exit_code = end.exit_code;
    print(
        context,
        json,
        (end.exit_code == 0 ? "" : wrapped(changed_text(changed))) +
            wrapped(
                end.text + (waits ? " Repeat this command to continue." : ""),
                waits ? "Waiting: " : ""
            )
    );
}

std::string unpack_recorded(const Context& context, const DeployOptions& options) {
    if (options.directory != find_project_directory()) {
        throw Error(
            ErrorKind::usage, "usage", "--dir excludes --recorded", "give only one of them"
        );
    }
    const std::string changes = options.apply.common.changes(context);
    const auto connect = [&context] { return context.connect_options(); };
    std::cerr << change::sync_warnings(change::sync_records(connect, changes));
    pg::Session session(connect());
    const deploy::RecordedFiles found = deploy::find_recorded_files(session, changes);
    std::string directory = deploy::unpack_recorded_files(found, changes);
    deploy::refuse_lost_undo(session, changes);
    if (found.is_undo_unfinished && !options.undo) {
        throw Error(
            ErrorKind::refused,
            "undo_unfinished",
            "the undo of the last deployment isn't finished",
            "finish it with `tapline-central deploy --recorded --undo`. To keep that deployment "
            "instead, run `tapline-central deploy" +
                revision::directory_option(directory) + "`"
        );
    }
    std::cerr << (directory.empty() ? "" : "The revision files are in " + directory + ".\n");
    return directory;
}

/// A change waits only briefly for its backup's copy.
bool has_copied_change(const backup::Store& store) {
    const auto all = store.list();
    const auto newest =
        std::ranges::find_if(all, [](const auto& one) { return !one.change.empty(); });
    return newest != all.end() && !newest->copied_at.empty();
}

/// A restore would bring an undone revision back, and a rebuilt server can't get a published one
/// from the devices. A change has taken a backup already, whose record has the files.
void back_up_revisions(Context context, const deploy::Deployment& deployment) {
    if (!deployment.is_production() || deployment.is_interrupted()) {
        return;
    }
    const bool has_undone = deployment.request.undo && !deployment.read_changed().empty();
    const bool goes_offsite =
        deployment.has_published && !context.settings().backup.copy_command.empty();
    if (has_undone || (goes_offsite && !deployment.has_begun_postgresql)) {
        take_closing_backup(context);
    } else if (goes_offsite) {
        if (const backup::Store store(deployment.context().backups); !has_copied_change(store)) {
            std::ignore = copy_backups(context, store);
        }
    }
}

/// The temporary copy of the checkout is gone by the time somebody follows the error's advice.
Error naming_checkout(const Error& error, const std::string& copy, const std::string& checkout) {
    return {
        error.kind(),
        error.code(),
        boost::replace_all_copy(std::string(error.what()), copy, checkout),
        boost::replace_all_copy(
            error.hint(), revision::directory_option(copy), revision::directory_option(checkout)
        ),
        error.sqlstate()};
}

bool names_database(const Context& context) {
    return context.find_database(context.settings()) || context.stored_database();
}

/// Returns what it has changed, as sentences, or nothing if the command ends here. It has an
/// operator of its own, because the word for this change doesn't confirm the bar's revisions.
std::optional<std::vector<std::string>> deploy_own_schema(
    Context& context, DeployOptions& options
) {
    TerminalOperator person(context, options);
    deploy::Deployment deployment{static_cast<const deploy::Request&>(options), person};
    deployment.site = person.site();
    deployment.request.plan = options.apply.plan;
    deploy::Result stop = deploy::upgrade_own_schema(deployment);
    options.apply.plan.accept = deployment.request.plan.accept;
    if (pg::Session session = deployment.connect(); !stop && options.directory.empty() &&
                                                    !options.is_recorded &&
                                                    !access::find_schema_obstacle(session)) {
        stop = deploy::Stop{
            "",
            joined(deployment.own_changes, " ") + (deployment.own_changes.empty() ? "" : " ") +
                "tapline's own schema is current. No migrations directory is known here, so no "
                "revision of yours was looked at.",
            0};
    }
    if (stop) {
        print_outcome(context, deployment, *stop);
        return std::nullopt;
    }
    return deployment.own_changes;
}

void run_deploy(Context& context, DeployOptions options) {
    options.timeout = read_duration(options.timeout_text, {}, std::chrono::days(7));
    std::optional<std::vector<std::string>> own_changes(std::in_place);
    if (options.undo && (options.is_recorded || !options.directory.empty())) {
        pg::Session session(context.connect_options());
        access::require_current_schema(session);
    } else if (!options.undo && names_database(context)) {
        own_changes = deploy_own_schema(context, options);
    }
    if (!own_changes) {
        return;
    }
    if (options.is_recorded) {
        options.directory = unpack_recorded(context, options);
    }
    const std::string checkout = options.directory;
    std::optional<TemporaryDirectory> completed;
    if (options.undo && !options.is_recorded && !options.directory.empty()) {
        completed.emplace(context.environment("TMPDIR").value_or("/var/tmp"), "tapline-undo");
        pg::Session session(context.connect_options());
        const std::string stored =
            deploy::add_vanished_files(session, options.directory, completed->path());
        std::cerr << stored;
        options.directory = stored.empty() ? options.directory : completed->path().string();
    }
    options.stages = context.settings().deploy_stages;
    options.plan = options.apply.plan;
    TerminalOperator person(context, options);
    deploy::Deployment deployment{static_cast<const deploy::Request&>(options), person};
    deployment.own_changes = *own_changes;
    if (options.is_recorded && options.directory.empty()) {
        deployment.site = person.site();
        print_outcome(context, deployment, deploy::run_without_files(deployment));
        return;
    }
    if (!options.directory.empty()) {
        tell_passed_over(options.directory);
        if (!options.dry_run || options.undo || names_database(context)) {
            deployment.site = person.site();
        }
    }
    try {
        const deploy::Stop end = deploy::run(deployment);
        back_up_revisions(context, deployment);
        print_outcome(context, deployment, end);
    } catch (const Error& error) {
        // The error's own words are about its step alone.
        const std::vector<std::string> changed = deployment.read_changed();
        std::cerr << (changed.empty() ? "" : wrapped(changed_text(changed)));
        if (options.directory != checkout) {
            throw naming_checkout(error, options.directory, checkout);
        }
        throw;
    }
}

/// Returns --undo.
const Option* add_undo_options(Command& command, DeployOptions& options) {
    const Option* undo = command.add_flag("--undo", options.undo, "reverse the last deployment");
    command
        .add_option("--lose", options.lose, "data that you accept to lose, as named in the error")
        ->type_name("NAME")
        ->needs(undo);
    command
        .add_flag(
            "--downgrade",
            options.by_downgrade,
            "run the downgrade even if it doesn't bring all data back"
        )
        ->needs(undo);
    return undo;
}

}  // namespace

void deploy_recorded(Context& context, const std::string& word, std::chrono::seconds timeout) {
    DeployOptions options;
    options.directory = find_project_directory();
    options.is_recorded = true;
    options.timeout_text = fmt::format("{}s", timeout.count());
    options.apply.common.confirm = word;
    run_deploy(context, options);
}

void add_deploy_command(Command& app, Context& context) {
    const auto options = std::make_shared<DeployOptions>();
    Command& command = *add_verb(
        app,
        context,
        "deploy",
        "take PostgreSQL and the Pis to tapline's and your newest revisions",
        {.examples =
             {"tapline-central deploy",
              "tapline-central deploy --dry-run",
              "tapline-central deploy --undo --taps-updated"},
         .notes = "Exit code 6 means that it waits for something; the same command continues "
                  "(docs/reference/deploy.md)."}
    );
    add_dir_option(command, options->directory, Revisions::any);
    command.add_flag(
        "--recorded",
        options->is_recorded,
        "after a restore: take the files from the change records and the database"
    );
    command.add_flag(
        "--dry-run", options->dry_run, "only check the files, and print and rehearse the plan"
    );
    const Option* undo = add_undo_options(command, *options);
    command.add_flag("--widen", options->widen, "widen the stages without waiting for pours")
        ->excludes(undo);
    command
        .add_flag(
            "--when-closed",
            options->when_closed,
            "migrate journals only outside each bar's opening hours"
        )
        ->excludes(undo);
    command.add_flag(
        "--taps-updated", options->taps_updated, "no tap's program uses what this drops or renames"
    );
    command.add_flag(
        "--contract",
        options->contract,
        "you are watching, so a contract may start without a question"
    );
    command
        .add_flag(
            "--end-utc-mode",
            options->end_utc_mode,
            "run old SQL in the database's time zone, although its results may change"
        )
        ->excludes(undo);
    command
        .add_option("--assume-applied", options->assume_applied, "the bar's Alembic is past these")
        ->type_name("REV");
    command
        .add_option(
            "--timeout",
            options->timeout_text,
            "how long each step waits for devices and pours (10m)"
        )
        ->duration();
    command
        .add_option(
            "--accept", options->apply.plan.accept, "a schema difference to accept, with the reason"
        )
        ->type_name("OBJECT=REASON")
        ->excludes(undo);
    add_title_and_window_options(command, options->apply.plan);
    options->apply.add_to(command);
    command.callback([&context, options] { run_deploy(context, *options); });
}

}  // namespace tapline::cli
