#include "central/cli/ops/change_common.hpp"

#include <cstdlib>
#include <iostream>

#include <fmt/format.h>

#include "central/cli/ops/backup_sources.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ops/plan/checkout.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"

namespace tapline::cli {

void ChangeOptions::add_to(Command& verb, bool with_id) {
    if (with_id) {
        verb.add_option("change", id, "an id from `change list`; default: the newest");
        verb.add_option(
                "--revisions", revisions, "the revision files, if they are in another checkout now"
        )
            ->type_name("DIR");
    }
    verb.add_option("--changes", directory, "the directory of the change records")
        ->type_name("DIR")
        ->show_default(change::default_directory);
}

std::string ChangeOptions::changes(const Context& context) const {
    return directory.empty() ? context.settings().change.directory : directory;
}

void exit_without_lock(const Context& context, const Error& error) {
    const Json body{{"kind", error.code()}, {"message", error.what()}, {"hint", error.hint()}};
    print(context, {{"error", body}}, "");
    std::cout.flush();
    std::cerr << render_error(program_name, error);
    std::_Exit(exit_code(error.kind()));
}

change::SharedLock ChangeOptions::lock(
    const Context& context, const std::string& verb, change::Keep keep
) const {
    context.reuse_connections();
    return change::SharedLock(
        {[&context] { return context.connect_options(); },
         changes(context),
         verb,
         change::change_author(context.settings().change).who,
         [&context](const Error& error) { exit_without_lock(context, error); },
         keep,
         verb == "approve" || verb == "remind"}
    );
}

change::Record ChangeOptions::record(const Context& context, change::Record::Trust trust) const {
    const std::string where = changes(context);
    if (id.empty() && change::list_changes(where).empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_change",
            fmt::format("there is no change in {}", where),
            "run `tapline-central change apply` to create one"
        );
    }
    const auto connect = [&context] { return context.connect_options(); };
    change::Record opened(
        where,
        id.empty() ? change::default_change_id(connect, where) : id,
        change::change_author(context.settings().change),
        trust
    );
    change::locate_revisions(opened, revisions);
    return opened;
}

change::ChangeContext ChangeOptions::site(const Context& context) const {
    context.reuse_connections();
    const Settings& settings = context.settings();
    const pg::DatabaseUrl url = context.database();
    change::ChangeContext site;
    site.connect = context.connect_options();
    site.named_by = url.source;
    site.is_service_database =
        context.database_url_flag.empty() && !pg::database_url_from(context.environment);
    site.settings = settings.change;
    site.metrics = settings.metrics;
    site.backups = backups.directory.empty() ? settings.backup.directory : backups.directory;
    site.restore_jobs = backups.jobs(context);
    site.run = run_options(context);
    site.work = backup_work(context);
    site.work.find_sources = [context, where = changes(context)](backup::Sources& sources) {
        sources = backup_sources(context, {"", where});
    };
    site.run.guards_exclusions = true;
    site.run.stop = site.work.stop;
    site.report_error = [](const Error& error) { std::cerr << render_error(program_name, error); };
    site.choose_trial_place = [this, &context] { return backups.trial_place(context); };
    return site;
}

void add_hold_options(Command& verb, change::HoldTimes& times) {
    constexpr int longest_minutes = 24 * 60;
    verb.add_option(
            "--hold",
            times.minutes,
            "expected length of the hold; it is extended if the work takes longer"
    )
        ->duration(std::chrono::minutes(1))
        ->in_range(1, longest_minutes);
    verb.add_option(
            "--spread",
            times.spread_seconds,
            "period over which taps resume afterwards; the default depends on their number"
    )
        ->duration(std::chrono::seconds(1))
        ->in_range(0, static_cast<int>(hold::longest_spread.count()));
}

void add_change_verbs(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "change", "plan, approve, run and record a migration of a production database"
    );
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central change apply",
              "tapline-central change undo --dry-run",
              "tapline-central change approve c0007 --as reviewer",
              "tapline-central change reject c0007 --comment 'add the index concurrently'",
              "tapline-central change abandon c0007 --reason 'not needed'"},
         .notes = "Use `change apply`, which does the work of plan, rehearse and run, and "
                  "continues where it stopped. `change undo` rolls back. `change status` shows the "
                  "next step. Runbooks: docs/runbooks/."}
    );
    add_change_plan(*family, context);
    add_change_rehearse(*family, context);
    add_change_looks(*family, context);
    add_change_run(*family, context);
    add_change_recover(*family, context);
    add_change_sync(*family, context);
}

}  // namespace tapline::cli
