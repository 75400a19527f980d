// The `rollout` commands.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "central/cli/ingest/rollout_output.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/journal_check.hpp"
#include "central/cli/support/page_words.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/rollout/control.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::rollout {

TAPLINE_TO_JSON(Event, at, action, revision, who, role, detail)

}  // namespace tapline::rollout

namespace tapline::cli {

namespace {

struct RolloutOptions {
    std::string revision;
    std::string directory;
    std::string writer_sql;
    rollout::Stage stage;
    std::vector<std::string> assume_applied;
    std::vector<std::string> skip;
    std::string reason;
    std::string confirm;
    bool wait = false;
    std::string timeout = "10m";
    std::int64_t limit = 100;
};

using RolloutAction = void (*)(pg::Session&, const RolloutOptions&);

void confirm_rollout(pg::Session& session, const RolloutOptions& options, const std::string& what) {
    if (access::is_production(session)) {
        const std::string database(session.run("SELECT current_database()")[0].text(0));
        require_word(database, options.confirm, what);
    }
}

void require_rollout_stage(const rollout::Stage& stage) {
    if (!stage.all_devices && stage.devices.empty() && stage.bars.empty()) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "no devices were chosen",
            "give --device NAME or --bar NAME for a stage, or --all"
        );
    }
}

void start_rollout(pg::Session& session, const RolloutOptions& options) {
    require_rollout_stage(options.stage);
    JournalCheck check = check_journal_revisions(options.directory, options.writer_sql);
    auto publication = deploy::publication_of(options.directory, std::move(check.revisions));
    const std::string target = rollout::aim_at(publication, options.revision);
    publication.assume_applied = options.assume_applied;
    if (check.untested && access::is_production(session)) {
        throw Error(*check.untested);
    }
    std::cerr << check.summary;
    confirm_rollout(
        session, options, fmt::format("this migrates production journals to {}", target)
    );
    rollout::start(session, publication, options.stage, revision::who());
}

void extend_rollout(pg::Session& session, const RolloutOptions& options) {
    require_rollout_stage(options.stage);
    confirm_rollout(session, options, "this migrates more production journals");
    rollout::extend(session, options.stage, revision::who());
}

void pause_rollout(pg::Session& session, const RolloutOptions& options) {
    rollout::pause(session, options.reason, revision::who());
}

void resume_rollout(pg::Session& session, const RolloutOptions& options) {
    rollout::resume(session, options.skip, revision::who());
}

void roll_back_rollout(pg::Session& session, const RolloutOptions& options) {
    const std::string target =
        rollout::resolve_rollback(rollout::read_plan(session), options.revision);
    confirm_rollout(
        session,
        options,
        fmt::format("this downgrades production journals to {}", rollout::display_name(target))
    );
    rollout::roll_back(session, target, revision::who(), options.stage.taps_updated);
}

/// Polls until no device can get further by itself, or until the timeout.
rollout::Overview wait_for_rollout(pg::Session& session, std::chrono::seconds timeout) {
    using std::chrono::steady_clock;
    const auto deadline = steady_clock::now() + timeout;
    std::chrono::milliseconds interval(100);
    std::string shown;
    while (true) {
        auto overview = rollout::read_snapshot(session);
        if (!overview.is_advancing() || steady_clock::now() >= deadline) {
            return overview;
        }
        if (std::string line = rollout_progress_line(overview); line != shown) {
            std::cerr << line;
            shown = std::move(line);
        }
        std::this_thread::sleep_for(interval);
        interval = std::min(interval * 5 / 4, std::chrono::milliseconds(2'000));
    }
}

/// Runs the action, if there is one, and prints the resulting state.
void run_rollout_command(Context& context, const RolloutOptions& options, RolloutAction action) {
    const auto timeout =
        read_duration(options.timeout, std::chrono::seconds(1), std::chrono::days(7));
    pg::Session session(context.connect_options());
    if (action != nullptr) {
        action(session, options);
    }
    const auto overview =
        wait_for_rollout(session, options.wait ? timeout : std::chrono::seconds(0));
    print(context, rollout_json(overview), rollout_text(overview));
    if (options.wait) {
        const bool done = overview.progress == rollout::Progress::done ||
                          overview.progress == rollout::Progress::stage_done;
        context.exit_code = done ? 0 : 1;
    } else if (action == nullptr && overview.has(rollout::Reason::failed)) {
        context.exit_code = 1;
    }
}

void run_rollout_log(const Context& context, std::int64_t limit) {
    pg::Session session(context.connect_options());
    const auto events = rollout::read_events(session, limit);
    const rollout::Plan plan = rollout::read_plan(session);
    TextTable table{
        {"TIME", 20},
        {"ACTION", 9},
        {.title = "REVISION", .width = 16, .drop_order = 1},
        {"BY", 20},
        {"DETAIL"}};
    for (const rollout::Event& event : events) {
        table.add(
            event.at,
            event.action,
            revision_name(plan, event.revision),
            printable(event.who),
            event.detail
        );
    }
    const std::string text =
        events.empty() ? "No rollout has been started.\n" : table.text(terminal_columns());
    print(context, {{"events", events}}, text);
}

void add_rollout_stage_options(Command& command, rollout::Stage& stage) {
    command.add_option("--device", stage.devices, "these devices")->type_name("NAME");
    command.add_option("--bar", stage.bars, "the devices of these bars")->type_name("NAME");
    command.add_flag("--all", stage.all_devices, "all devices, also those enrolled later")
        ->excludes("--device")
        ->excludes("--bar");
    command.add_flag("--when-closed", stage.when_closed, "only outside each bar's opening hours");
}

void add_rollout_wait_options(Command& command, RolloutOptions& options) {
    const Option* wait =
        command.add_flag("--wait", options.wait, "wait for the stage; exit 1 unless it completes");
    command.add_option("--timeout", options.timeout, "how long to wait (10m)")
        ->duration()
        ->needs(wait);
}

}  // namespace

void add_rollout_commands(Command& app, Context& context) {
    const auto options = std::make_shared<RolloutOptions>();
    Command* family =
        app.add_subcommand("rollout", "roll out your journal revisions to the devices");
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central rollout start --dir migrations --device tap-1 --wait",
              "tapline-central rollout extend --all --when-closed",
              "tapline-central rollout resume --skip tap-7",
              "tapline-central rollout rollback --taps-updated --wait"},
         .notes = "See docs/reference/rollouts.md."}
    );
    const auto add = [&](const char* name, const char* help, RolloutAction action) {
        Command* command = add_verb(*family, context, name, help);
        command->callback([&context, options, action] {
            run_rollout_command(context, *options, action);
        });
        return command;
    };

    Command* start = add("start", "publish revisions and start the first stage", start_rollout);
    start->add_option("revision", options->revision, "the target (head)")->type_name("REV");
    add_dir_option(*start, options->directory, Revisions::any)->required();
    add_writer_sql_option(*start, options->writer_sql);
    add_rollout_stage_options(*start, options->stage);
    start
        ->add_option("--assume-applied", options->assume_applied, "the bar's Alembic is past these")
        ->type_name("REV");

    Command* extend = add("extend", "add devices to the rollout", extend_rollout);
    add_rollout_stage_options(*extend, options->stage);

    Command* pause = add("pause", "let no more devices migrate", pause_rollout);
    pause->add_option("--reason", options->reason, "the reason to record")->type_name("WHY");

    Command* resume = add("resume", "continue, and retry the devices that failed", resume_rollout);
    resume->add_option("--skip", options->skip, "leave these devices out")->type_name("NAME");

    Command* rollback =
        add("rollback", "downgrade the journals and keep their pours", roll_back_rollout);
    rollback->add_option("revision", options->revision, "where to return (one below the target)")
        ->type_name("REV");

    Command* status = add("status", "show the progress; exit 1 if a device has failed", nullptr);
    for (Command* command : {start, extend, rollback}) {
        add_confirm_option(*command, options->confirm);
        command->add_flag(
            "--taps-updated",
            options->stage.taps_updated,
            "no tap's program uses what this drops or renames"
        );
    }
    for (Command* command : {start, extend, resume, rollback, status}) {
        add_rollout_wait_options(*command, *options);
    }

    Command* log = add_verb(*family, context, "log", "show what operators and devices have done");
    log->add_option("--limit", options->limit, "the number of newest events (100)")
        ->in_range(std::int64_t{1}, std::int64_t{100'000})
        ->type_name("N");
    log->callback([&context, options] { run_rollout_log(context, options->limit); });
}

}  // namespace tapline::cli
