#include "central/cli/ops/deploy.hpp"

#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ingest/rollout.hpp"
#include "central/cli/ops/change_plan.hpp"
#include "central/cli/ops/deploy_journals.hpp"
#include "central/cli/ops/deploy_undo.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/environment.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ops/change/gates.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/quantity.hpp"
#include "common/system/output.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

void read_deployment_files(Deployment& deployment) {
    const std::string& directory = deployment.options.directory;
    if (directory.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            "no migrations directory is known here",
            "run it in your project, give --dir DIR, or start with `tapline-central init "
            "migrations`"
        );
    }
    const std::filesystem::path parent = std::filesystem::path(directory) / "..";
    if (std::error_code missing; std::filesystem::equivalent(parent / "app", directory, missing) &&
                                 revision::selects_journal({"", parent})) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            directory + " leaves the journal revisions out",
            "name the directory above it"
        );
    }
    tell_passed_over(directory);
    // This refuses a directory without revisions, which would count as deployed.
    revision::check_required_journals(revision::load_with_journal({"", directory}));
    rollout::Publication& files = deployment.files;
    files = publication_of(directory, revision::read_journal_lineage(directory));
    files.assume_applied = deployment.options.assume_applied;
    deployment.state.manages_app = !files.app.empty();
    deployment.lineages = {
        {revision::LineageName::app, files.app, directory},
        {revision::LineageName::tapline, files.tapline, directory}};
    deployment.stages = deploy::parse_stages(deployment.context.settings().deploy_stages);
}

void read_deployment_state(Deployment& deployment) {
    pg::Session session = deployment.connect();
    deployment.database = session.run("SELECT current_database()")[0].text(0);
    const bool is_empty = access::is_empty(session);
    deployment.is_production = !is_empty && access::is_production(session);
    if (deployment.state.manages_app && revision::keeps_alembic(session)) {
        std::cerr << "note: the bar keeps its own Alembic, so the PostgreSQL revisions of this "
                     "directory aren't applied\n";
        deployment.state.manages_app = false;
    }
    if (!deployment.state.manages_app) {
        deployment.lineages.erase(deployment.lineages.begin());
    }
    deployment.state = deploy::read_state(session, deployment.files, deployment.lineages);
    for (deploy::StageSize& stage : deployment.stages) {
        if (!stage.bar.empty() && !is_empty && !deployment.options.undo) {
            stage.bar = fleet::get_bar(session, stage.bar).name;
        }
    }
}

void plan_deployment(Deployment& deployment) {
    deploy::State state = deployment.state;
    // A change that was killed after its last revision still has to be verified and closed.
    for (const change::Change& open : deployment.read_changes()) {
        if (open.state < change::State::running || change::is_over(open.state)) {
            continue;
        }
        if (!change::has_planned_steps(open.planned(), deployment.lineages)) {
            throw Error(
                ErrorKind::refused,
                "other_files",
                open.id + " has begun, and its revisions differ from these files",
                "restore the files, or first run `tapline-central change undo`"
            );
        }
        deploy::Step& step = deployment.steps.emplace_back();
        for (const change::PlannedStep& each : open.planned().steps) {
            const revision::Revision* file = deploy::find_file(deployment.files, step, each.id);
            step.revisions.push_back(each.id);
            step.is_contract |= state.applied.insert(each.id).second &&
                                (file == nullptr || file->phase == revision::Phase::contract);
        }
    }
    std::ranges::copy(
        deploy::plan_steps(deployment.files, state), std::back_inserter(deployment.steps)
    );
}

/// A real run leaves lint to each step's gate, which may allow a lock that the rehearsal has timed.
void lint_deployment(const Deployment& deployment) {
    const revision::Lineage& app = deployment.files.app;
    revision::IdSet applied = deployment.state.applied;
    std::erase_if(applied, [&](const std::string& id) { return app.find(id) == nullptr; });
    // The database of a CI job is empty, but the bar's isn't.
    const revision::AppliedHeads heads{applied.empty() ? app.bases() : app.heads_of(applied)};
    const revision::LineageSet set{deployment.lineages.front()};
    preflight::refuse_hazards(
        set, heads, revision::plan_set(set, heads, revision::Direction::upgrade, "heads"), std::cerr
    );
}

void check_deployment(const Deployment& deployment) {
    const DeployOptions& options = deployment.options;
    if (options.dry_run || deployment.state.released < deployment.files.count) {
        const JournalCheck check = check_journal_revisions(options.directory);
        if (check.untested && (deployment.is_production || options.dry_run)) {
            throw Error(*check.untested);
        }
        std::cerr << check.summary;
    }
    // A change has this gate too, but may come after the journals.
    if (deployment.is_production && !options.dry_run &&
        deployment.state.released < deployment.files.count) {
        if (const change::Gate gate =
                change::files_gate(std::filesystem::weakly_canonical(options.directory));
            !gate.open) {
            throw Error(ErrorKind::refused, "uncommitted", gate.measured, gate.how);
        }
    }
    if (options.dry_run && deployment.state.manages_app) {
        lint_deployment(deployment);
    }
}

void log_deployment(const Deployment& deployment) {
    pg::Session session = deployment.connect();
    deploy::record_deployment(session, deployment.files, deployment.steps, revision::who());
}

/// A word that was typed before a long wait, or that stands in a script, shows nobody's presence.
bool is_attended(const Deployment& deployment, const deploy::Step& step) {
    const bool will_type_word = deployment.is_production &&
                                deployment.options.apply.common.confirm.empty() &&
                                can_ask_for_word();
    if (deployment.options.contract || will_type_word) {
        return true;
    }
    std::string sql;
    for (const std::string& id : step.revisions) {
        const revision::Revision* file = deploy::find_file(deployment.files, step, id);
        sql += file == nullptr ? id + "\n" : terminal_text(file->upgrade.raw);
    }
    return Confirmation().asks(deployment.context) &&
           ask_yes_or_no(sql + "Run this contract now? [y/N]") == true;
}

DeployResult stop_of_change(const change::ApplyResult& result, int exit_code) {
    const std::string& id = result.change.id;
    const auto only_waits = [](const change::Gate& gate) {
        return gate.name == "window" || gate.name == "fleet";
    };
    switch (result.outcome) {
        case change::ApplyOutcome::closed:
            return std::nullopt;
        case change::ApplyOutcome::needs_approval:
            return DeployStop{"approval", id + " needs the approvals above."};
        case change::ApplyOutcome::rehearsal_failed:
            return DeployStop{"rehearsal_failed", "The rehearsal of " + id + " failed.", exit_code};
        case change::ApplyOutcome::run_failed:
            return DeployStop{"run_failed", id + " failed.", exit_code};
        case change::ApplyOutcome::gate_failed:
            break;
    }
    if (std::ranges::all_of(result.failed_gates, only_waits)) {
        const bool is_window = result.failed_gates.front().name == "window";
        return DeployStop{
            is_window ? "window" : "devices",
            id + (is_window ? " runs only in its window." : " must wait for the devices above.")};
    }
    return DeployStop{"gate_failed", id + " didn't pass the checks above.", exit_code};
}

DeployResult deploy_postgresql(Deployment& deployment, const deploy::Step& step) {
    if (step.is_contract && !is_attended(deployment, step)) {
        return DeployStop{
            "contract", "A contract never starts unattended. Use a terminal, or add --contract."};
    }
    if (!deployment.is_production) {
        if (auto stop = deployment.require_window()) {
            return stop;
        }
        log_deployment(deployment);
        deployment.migrate_directly(step.target, revision::Direction::upgrade);
        return std::nullopt;
    }
    ApplyOptions& options = deployment.options.apply;
    options.plan.target = step.target;
    options.plan.files = deployment.state.manages_app ? deployment.options.directory : "";
    const auto result = apply_and_report(deployment.context, options, [&] {
        options.common.confirm = word_for(deployment.database);
        log_deployment(deployment);
    });
    return stop_of_change(result, deployment.context.exit_code);
}

DeployResult run_deploy_step(Deployment& deployment, const deploy::Step& step) {
    // An open change may be keeping pours waiting, so it is finished in any case.
    if (auto stop = step.target.empty() ? std::nullopt : stop_if_paused(deployment)) {
        return stop;
    }
    switch (step.kind) {
        case deploy::StepKind::postgresql:
            return deploy_postgresql(deployment, step);
        case deploy::StepKind::fleet:
            return await_contract(deployment, step);
        case deploy::StepKind::alembic:
            return DeployStop{
                "alembic",
                fmt::format(
                    "Run `alembic upgrade {0}` now, and no later revision. If Alembic is past it, "
                    "add --assume-applied {0}.",
                    step.target
                )};
        case deploy::StepKind::journals:
            break;
    }
    if (auto stop = deployment.require_updated_taps(step)) {
        return stop;
    }
    if (auto stop = deployment.require_window()) {
        return stop;
    }
    deployment.confirm("this migrates production journals to " + step.target);
    log_deployment(deployment);
    deployment.grant_rights();
    deployment.require_valid_rules();
    return roll_out_in_stages(deployment, step);
}

DeployResult run_deployment(Deployment& deployment) {
    const Context& context = deployment.context;
    const DeployOptions& options = deployment.options;
    std::ignore = read_duration(options.timeout, {}, std::chrono::days(7));
    read_deployment_files(deployment);
    if (!options.dry_run || options.undo || context.find_database(context.settings()) ||
        context.stored_database()) {
        read_deployment_state(deployment);
    }
    if (options.undo) {
        return undo_deployment(deployment);
    }
    check_deployment(deployment);
    plan_deployment(deployment);
    std::cout << deployment.plan_text() << std::flush;
    if (options.dry_run) {
        return std::nullopt;
    }
    if (options.when_closed) {
        restrict_to_closing_time(deployment);
    }
    for (const deploy::Step& step : deployment.steps) {
        if (auto stop = run_deploy_step(deployment, step)) {
            return stop;
        }
        if (stop_requested()) {
            return DeployStop{"interrupted", "It was interrupted. Devices go on migrating."};
        }
    }
    return deployment.files.count > 0 ? await_all_devices(deployment) : std::nullopt;
}

/// The steps print for people, so with --json that goes to stderr.
DeployResult run_deployment_as_text(Deployment& deployment) {
    const auto restore = [](std::streambuf* buffer) { std::cout.rdbuf(buffer); };
    const std::unique_ptr<std::streambuf, decltype(restore)> output(std::cout.rdbuf(), restore);
    if (std::exchange(deployment.context.json, false)) {
        std::cout.rdbuf(std::cerr.rdbuf());
    }
    return run_deployment(deployment);
}

const char* deploy_success_text(const Deployment& deployment) {
    if (deployment.options.dry_run) {
        return deployment.steps.empty() ? "No step is left to start."
                                        : "This was a dry run, so nothing was changed.";
    }
    if (deployment.options.undo) {
        return deployment.steps.empty() ? "Nothing of it is left to undo."
                                        : "The revisions of the plan are undone. Fix or delete "
                                          "their files before the next deployment.";
    }
    return deployment.state.manages_app ? "PostgreSQL and every journal have the newest revisions."
                                        : "Every journal has the newest revision.";
}

void run_deploy(Context& context, const DeployOptions& options) {
    Context own_context = context;
    Deployment deployment{own_context, options};
    const DeployStop end = run_deployment_as_text(deployment)
                               .value_or(DeployStop{"", deploy_success_text(deployment), 0});
    const bool waits = end.exit_code == deploy_waits_exit_code;
    const char* success = options.dry_run ? "planned" : "done";
    const char* failure = waits ? "waiting" : "failed";
    Json json{
        {"outcome", end.exit_code == 0 ? success : failure},
        {"reason", end.reason},
        {"message", end.text},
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
        wrapped(
            end.text + (waits ? " Repeat this command to continue." : ""), waits ? "Waiting: " : ""
        )
    );
}

}  // namespace

void add_deploy_command(Command& app, Context& context) {
    const auto options = std::make_shared<DeployOptions>();
    Command& command = *add_verb(
        app,
        context,
        "deploy",
        "take PostgreSQL and the Pis to your newest revisions",
        "Exit code 6 means that it waits for something; the same command continues "
        "(docs/deploy.md).\n"
        "Examples:\n  tapline-central deploy\n  tapline-central deploy --dry-run\n  "
        "tapline-central deploy --undo --taps-updated"
    );
    add_dir_option(command, options->directory, Revisions::any);
    command.add_flag("--dry-run", options->dry_run, "only check the files and print the plan");
    const Option* undo = command.add_flag("--undo", options->undo, "reverse the last deployment");
    command
        .add_option("--lose", options->lose, "data that you accept to lose, as named in the error")
        ->type_name("NAME")
        ->needs(undo);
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
        .add_option("--assume-applied", options->assume_applied, "the bar's Alembic is past these")
        ->type_name("REV");
    command
        .add_option(
            "--timeout", options->timeout, "how long each step waits for devices and pours (10m)"
        )
        ->duration();
    add_title_and_window_options(command, options->apply.plan);
    options->apply.add_to(command);
    command.callback([&context, options] { run_deploy(context, *options); });
}

}  // namespace tapline::cli
