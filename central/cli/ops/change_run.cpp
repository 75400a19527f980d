// change run: the gates, the typed word, and then the migration.
#include "central/cli/ops/change_run.hpp"

#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/ops/change/gates.hpp"
#include "central/ops/change/migrate.hpp"
#include "central/ops/change/pause.hpp"
#include "central/ops/change/stages.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct RunOptions : MigrationFlags {
    ChangeOptions common;
    bool gates_only = false;
};

std::string hold_text(
    const change::Plan& plan,
    const change::MigrateOptions& options,
    const pg::ConnectOptions& connect
) {
    pg::Session session(connect);
    const bool converts_online = change::traits_of(plan).is_online && !options.hold_all &&
                                 plan.backup_outside_hold && !plan.outside_hold.empty() &&
                                 plan.kept_in_hold.empty();
    return !level::has(session, level::Feature::holds) || converts_online
               ? "without a hold"
               : fmt::format(
                     "with taps on hold for up to {} min (longer if the steps need it)",
                     options.hold.minutes
                 );
}

void run_change(Context& context, const RunOptions& options) {
    auto lock = options.common.lock(context, "run");
    change::Record record = options.common.record(context);
    change::Change found = change::fold(record);
    change::refuse_finished_change(found, "run");
    const change::MigrateOptions how = options.read();
    check_run_options(found, how);
    const change::Plan& plan = found.planned();
    const revision::LineageSet set = change::files_to_run(plan);
    const change::ChangeContext site = options.common.site(context);
    const change::DatabaseLock alone(site.connect);
    const change::GateInput input{
        site,
        found,
        set,
        std::chrono::minutes(options.migration.hold.minutes),
        options.migration.hold_all,
        how.host_snapshot};
    const auto gates = change::evaluate_gates(input);
    const bool open = std::ranges::all_of(gates, &change::Gate::open);
    const Json json{{"change", found.id}, {"gates", change::gates_json(gates)}, {"open", open}};
    if (!open || options.gates_only) {
        print(
            context,
            json,
            change::gates_text(gates) +
                (open ? "all checks passed; nothing ran\n" : "nothing was changed\n")
        );
        context.exit_code = open ? 0 : 3;
        return;
    }
    std::cerr << change::gates_text(gates);
    confirm_run(found, how, site.connect, options.common.confirm);
    const auto [good, final_gates] = change::run_confirmed(site, how, record, set, lock);
    found = change::fold(record);
    context.exit_code = good ? 0 : 5;
    print(
        context,
        {{"change", found.id},
         {"state", change::to_string(found.state)},
         {"failure", found.failure.message},
         {"backup", found.backup},
         {"backup_unverified", found.backup_unverified},
         {"settling_paused", settling_paused_json(site.connect)},
         {"gates", change::gates_json(final_gates)}},
        run_result_text(found, site, "tapline-central change status " + found.id)
    );
}

}  // namespace

void MigrationFlags::add_to(Command& verb) {
    add_hold_options(verb, migration.hold);
    verb.add_option(
            "--lock-wait", lock_wait_seconds, "how long a statement keeps retrying for a lock"
    )
        ->duration(std::chrono::seconds(1))
        ->in_range(1, 3'600);
    verb.add_option("--monitor", watch, "monitor this long before the change is closed")
        ->duration();
    verb.add_option(
            "--despite",
            migration.despite,
            "skip this `smoke` query; give its text exactly as in the plan"
    )
        ->type_name("STATEMENT");
    verb.add_option(
            "--host-snapshot",
            migration.host_snapshot,
            "record this snapshot of the database's host as the rollback, if you can't restore"
    )
        ->type_name("NAME");
    verb.add_flag(
        "--hold-all",
        migration.hold_all,
        "keep taps on hold during the backup and the long statements, too"
    );
}

change::MigrateOptions MigrationFlags::read() const {
    change::MigrateOptions all = migration;
    all.host_snapshot = printable(std::string(trimmed(migration.host_snapshot)));
    all.lock_wait = std::chrono::seconds(lock_wait_seconds);
    if (!watch.empty()) {
        all.watch = read_duration(watch, std::chrono::seconds(5), std::chrono::hours(24 * 7));
    }
    return all;
}

void check_run_options(const change::Change& found, const change::MigrateOptions& options) {
    const std::vector<std::string>& smoke = found.planned().settings.smoke;
    for (const std::string& statement : options.despite) {
        if (!std::ranges::contains(smoke, statement)) {
            throw Error(
                ErrorKind::usage,
                "unknown_check",
                fmt::format("{} has no smoke check '{}'", found.id, printable(statement, 200)),
                smoke.empty() ? "the plan has no smoke checks"
                              : "the plan has these smoke checks: " + joined(smoke, " | ")
            );
        }
    }
}

void confirm_run(
    const change::Change& found,
    const change::MigrateOptions& options,
    const pg::ConnectOptions& connect,
    const std::string& word
) {
    const change::Plan& plan = found.planned();
    require_word(
        plan.database,
        word,
        fmt::format(
            "{}: {} on {}, {}",
            found.id,
            counted(plan.steps.size(), "step"),
            plan.database,
            hold_text(plan, options, connect)
        )
    );
}

Json settling_paused_json(const pg::ConnectOptions& connect) {
    const std::optional<bool> paused = change::is_settling_paused(connect);
    return paused ? Json(*paused) : Json();
}

std::string run_result_text(
    const change::Change& found, const change::ChangeContext& site, const std::string& next
) {
    if (found.state == change::State::closed) {
        return change::unverified_backup_text(found.backup_unverified) +
               fmt::format("{} is closed: every step ran, and the checks passed\n", found.id);
    }
    return fmt::format(
        "{} {}: {}\n{}{}{}next: {}\n",
        found.id,
        *site.run.stop ? "was interrupted" : "FAILED",
        found.state == change::State::recovered ? "the watch rolled it back"
                                                : found.failure.message,
        *site.run.stop ? "you stopped the run. The open transaction was rolled back, "
                         "and earlier commits stay. `change run` resumes there\n"
                       : "",
        change::contacts_text(site.settings),
        change::settling_text(site.connect),
        next
    );
}

void add_change_run(Command& family, Context& context) {
    const auto options = std::make_shared<RunOptions>();
    Command* verb = add_verb(
        family, context, "run", "check every gate, ask for confirmation and run the change"
    );
    options->common.add_to(*verb);
    options->common.backups.add_to(*verb);
    options->add_to(*verb);
    add_confirm_option(*verb, options->common.confirm);
    verb->add_flag("--gates", options->gates_only, "only check the gates");
    verb->footer(
        {.examples = {"tapline-central change run --gates", "tapline-central change run c0007"},
         .notes = "The confirmation word is the database's name plus -PROD-OK. It can't come from "
                  "a variable or a file."}
    );
    verb->callback([&context, options] { run_change(context, *options); });
}

}  // namespace tapline::cli
