// change undo and change recover. Both run the same rollback; undo previews it first.
#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ingest/change_charges.hpp"
#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ops/change/kinds/phases.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/change/pause.hpp"
#include "central/ops/change/recover.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/change/undo.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

struct RecoverOptions : change::RollbackRequest {
    ChangeOptions common;
    std::string phases;
    bool dry_run = false;
};

std::string restore_outcome_text(
    const std::string& database, const std::string& change, const change::Restored& restored
) {
    const change::CarriedSince& carried = restored.carried;
    std::string pours = fmt::format(
        "{} carried over{}",
        counted(carried.pours, "later pour was", "later pours were"),
        carried.charged_cents == 0
            ? ""
            : " and charged as before (" + settle::money_text(carried.charged_cents) + ")"
    );
    if (carried.pours == 0) {
        pours = "taps resend the missing pours";
    }
    std::string text = fmt::format(
        "{} was restored from the backup of {}; {}. The replaced database is kept as {}\n",
        database,
        change,
        pours,
        restored.kept
    );
    for (const auto& [table, rows] : carried.added) {
        text += fmt::format("  {}: {} carried over\n", table, counted(rows, "new row"));
    }
    for (const auto& [table, rows] : carried.set) {
        text += fmt::format(
            "  {}: {} the values that staff set since the backup\n",
            table,
            counted(rows, "row keeps", "rows keep")
        );
    }
    for (const std::string& setting : restored.settings_left) {
        text += fmt::format("next, as a superuser: {};\n", printable(setting));
    }
    return text;
}

std::int64_t settle_refused(const Context& context, const std::string& id) {
    const Settings settings = context.settings();
    return change::retry_refused_pours(
        context.connect_options(),
        {operator_name(),
         id + " was rolled back",
         settings.price_from_journal,
         settings.guess_uncertain}
    );
}

void recover_phases(
    const Context& context,
    const RecoverOptions& options,
    pg::Session& session,
    change::Record& record,
    change::Lock& lock
) {
    const auto option = options.phases == "current" ? change::RollbackOption::current_phase
                                                    : change::RollbackOption::two_phases;
    const auto back = change::find_phases(session, record, option);
    const std::string& target = back.rollback.target.value();
    const std::string database = change::identify(session).name;
    require_word(database, options.common.confirm, database + " will be rolled back to " + target);
    const change::ChangeContext site = options.common.site(context);
    lock.work_on(record.id());
    if (back.earlier_change.empty()) {
        change::roll_back_phases(site, record, back.rollback);
    } else {
        ChangeOptions earlier = options.common;
        earlier.id = back.earlier_change;
        change::Record other = earlier.record(context, change::Record::Trust::any);
        change::roll_back_phases(site, record, other, lock, back.rollback);
    }
    print(
        context,
        {{"change", record.id()},
         {"way", "downgrade"},
         {"why", back.rollback.why},
         {"revision", target},
         {"settled_from_quarantine", settle_refused(context, record.id())}},
        fmt::format(
            "{} is at {}; next: tapline-central change status {}\n",
            database,
            target,
            back.earlier_change.empty() ? record.id() : back.earlier_change
        )
    );
}

struct ChargesReport {
    std::string text;
    Json json;
};

/// The rollback is complete, so a failure here is only reported.
ChargesReport report_charges(
    const Context& context, const ChangeOptions& options, const change::Record& record
) {
    std::string command = "tapline-central reconcile --correct --change " + record.id();
    if (!options.directory.empty()) {
        command += " --changes " + in_shell_quotes(options.directory);
    }
    if (!context.config_path.empty()) {
        command += " --config " + in_shell_quotes(context.config_path);
    }
    command += fmt::format(" --reason '{} was rolled back'", record.id());
    try {
        pg::Session session(context.connect_options());
        if (!level::has(session, level::Feature::settling) ||
            change::is_own_upgrade(change::fold(record).planned())) {
            return {"", nullptr};
        }
        access::require_current_schema(session);
        if (bar::only_records(session)) {
            return {"", nullptr};
        }
        constexpr std::int64_t max_guests = 20;
        const auto charges = change::find_change_charges(session, record, std::nullopt);
        ChargesReport report{
            change_charges_text(record.id(), charges, max_guests),
            change_charges_json(charges, false)};
        if (!charges.prices.empty()) {
            report.json["command"] = command;
            report.text += fmt::format(
                "taps may still hold pours at these prices; this corrects all that have arrived, "
                "and is safe to repeat:\nnext: {}\n",
                command
            );
        }
        return report;
    } catch (const Error& error) {
        return {
            fmt::format("the charges couldn't be checked: {}\n  {}\n", error.what(), error.hint()),
            {{"unchecked", error.code()}}};
    }
}

std::string kept_rights_text(const change::PlannedSettings& settings) {
    std::string text;
    if (!settings.app_role.empty() || !settings.gateway_role.empty()) {
        text += "app_role and gateway_role keep any rights that the change granted\n";
    }
    if (!settings.page_role.empty()) {
        text += "page_role keeps any rights that the change granted\n";
    }
    return text;
}

std::string pending_revisions_text(const change::Plan& plan) {
    std::vector<std::string> ids;
    for (const change::PlannedStep& step : plan.steps) {
        if (!plan.files.empty() && step.lineage != "tapline") {
            ids.push_back(step.id);
        }
    }
    if (ids.empty()) {
        return {};
    }
    return fmt::format(
        "the next change applies these revisions again, unless you fix or delete them: {}\n",
        first_few(ids, 5)
    );
}

std::string downgrade_outcome_text(const change::Record& record, const change::Change& undone) {
    const change::Plan& plan = undone.planned();
    if (change::newest_begun(record.directory().parent_path(), plan) > undone.id) {
        return undone.id + " is rolled back, and the later changes stay\n";
    }
    std::vector<std::string> differing;
    if (undone.rehearsal && undone.rollback) {
        differing = undone.rehearsal->leftovers;
        std::ranges::copy(undone.rehearsal->downgrade_loses, std::back_inserter(differing));
    }
    if (change::undone_part(undone).planned().steps != plan.steps) {
        differing.emplace_back("tapline's own revisions");
    }
    return fmt::format(
        "{} is as it was before {}{}\n",
        plan.database,
        undone.id,
        differing.empty() ? "" : ", apart from " + printable(joined(differing))
    );
}

/// Records and prints the end of a rollback.
void finish_rollback(
    const Context& context,
    const ChangeOptions& options,
    change::Record& record,
    const change::RollbackStrategy& choice,
    const change::Restored& restored
) {
    const change::Change undone = change::fold(record);
    const change::Plan& plan = undone.planned();
    const auto lost_files = change::lost_files_of(record);
    const std::int64_t settled = settle_refused(context, record.id());
    Json recovered{
        {"way", to_string(choice.way)},
        {"failed_is_kept_as", restored.kept},
        {"settings_left", restored.settings_left},
        {"lost_rows_files", lost_files},
        {"settled_from_quarantine", settled},
        {"prices", change::read_prices(context.connect_options())}};
    const auto prices = change::prices_in(recovered);
    const std::size_t withdrawn =
        prices ? change::find_withdrawn_prices(plan, record.events(), *prices).prices.size() : 0;
    recovered["withdrawn_prices"] = withdrawn;
    record.add(change::EventKind::recovered, std::move(recovered));
    change::announce(context.connect_options(), record);
    change::notify(context.settings().change, record, "recovered", choice.why);
    std::string text;
    if (restored.kept.empty()) {
        text = withdrawn == 0
                   ? downgrade_outcome_text(record, undone)
                   : fmt::format("{} is rolled back, but pours keep their charges\n", record.id());
        text += kept_rights_text(plan.settings);
    } else {
        text = restore_outcome_text(plan.database, record.id(), restored);
    }
    text += change::lost_files_text(record) + pending_revisions_text(plan);
    if (settled > 0) {
        text += fmt::format("settled {} that the change had refused\n", counted(settled, "pour"));
    }
    pg::Session session(context.connect_options());
    if (const std::string obstacle = change::obstacle_text(session); !obstacle.empty()) {
        text += obstacle + '\n';
    }
    const ChargesReport charges = report_charges(context, options, record);
    print(
        context,
        {{"change", record.id()},
         {"way", to_string(choice.way)},
         {"why", choice.why},
         {"kept_as", restored.kept},
         {"carried", change::to_json(restored.carried)},
         {"settings_left", restored.settings_left},
         {"lost_rows_files", lost_files},
         {"settled_from_quarantine", settled},
         {"charges", charges.json}},
        text + charges.text
    );
}

change::ChangeContext rollback_context(
    const Context& context, const ChangeOptions& options, const change::Record& record
) {
    change::ChangeContext site = options.site(context);
    // The run may have been given another directory by a flag.
    if (options.backups.directory.empty()) {
        const auto recorded = change::backups_of(record);
        site.backups = recorded.empty() ? site.backups : recorded;
    }
    return site;
}

void recover(const Context& context, const RecoverOptions& options) {
    const std::string directory = options.common.changes(context);
    auto lock = options.common.lock(context, "recover");
    change::Record record = options.common.record(context, change::Record::Trust::any);
    const change::Change found = change::fold(record);
    change::require_recoverable(directory, found, options.phases);
    const change::Plan& plan = found.planned();
    pg::Session session(context.connect_options());
    change::require_planned_database(session, plan);
    const change::DatabaseLock alone(context.connect_options());
    change::require_own_heads(session, found);
    change::require_hotfixes_stand(context.connect_options(), found);
    if (!options.phases.empty()) {
        return recover_phases(context, options, session, record, lock);
    }
    const change::RollbackStrategy choice = change::choose_rollback_strategy(
        context.connect_options(), session, record, options.asked_method()
    );
    const std::string way = to_string(choice.way);
    std::cerr << fmt::format("{}: {} ({})\n", found.id, way, choice.why);
    change::Restored restored;
    if (choice.way != change::RollbackMethod::nothing) {
        require_word(
            plan.database,
            options.common.confirm,
            fmt::format(
                "{} will be rolled back by {}. The rollback stops first and lists the data if it "
                "would lose any that you haven't named with --lose.",
                plan.database,
                way
            )
        );
        lock.work_on(record.id());
        const auto site = rollback_context(context, options.common, record);
        restored = change::roll_back(site, options, session, record, choice);
    } else {
        restored = change::clean_up_without_rollback(options.common.site(context), record, choice);
    }
    finish_rollback(context, options.common, record, choice, restored);
}

std::string preview_summary(const RecoverOptions& options, const change::RollbackPreview& preview) {
    if (!preview.losses.empty()) {
        return "this rollback would lose data in " + joined(preview.losses);
    }
    return options.lose.empty() ? "this rollback loses no data"
                                : "this rollback loses only the data that was accepted";
}

/// Only a word that is typed after the preview accepts its losses.
void confirm_undo(
    const std::string& database,
    const RecoverOptions& options,
    const change::RollbackPreview& preview
) {
    const std::string& confirm = options.common.confirm;
    std::string summary = preview_summary(options, preview);
    if (!preview.losses.empty() && (!confirm.empty() || !can_ask_for_word())) {
        std::string flags =
            confirm.empty() ? " --confirm " + in_shell_quotes(word_for(database)) : "";
        for (const std::string& name : preview.losses) {
            flags += " --lose " + in_shell_quotes(name);
        }
        throw Error(
            ErrorKind::refused,
            "would_be_lost",
            summary,
            "nothing was rolled back. The rollback saves the listed rows as SQL. To accept the "
            "loss, repeat the command and add" +
                flags
        );
    }
    if (!preview.losses.empty()) {
        summary += ", also what is written there from now on; it saves the listed rows as SQL";
    }
    require_word(database, confirm, summary);
}

void run_undo(const Context& context, RecoverOptions options) {
    const std::string directory = options.common.changes(context);
    auto lock = options.common.lock(context, "undo");
    pg::Session session(context.connect_options());
    deploy::refuse_lost_undo(session, directory);
    if (options.common.id.empty()) {
        options.common.id = change::find_change_to_undo(session, directory);
    }
    change::Record record = options.common.record(context, change::Record::Trust::any);
    const change::Change found = change::fold(record);
    change::require_recoverable(directory, found, "");
    const change::Plan& plan = found.planned();
    change::require_planned_database(session, plan);
    const change::DatabaseLock alone(context.connect_options());
    change::require_own_heads(session, found);
    change::require_hotfixes_stand(context.connect_options(), found);
    std::cerr << fmt::format("undo {} on {}: {}\n", found.id, plan.database, printable(plan.title));
    change::continue_interrupted_rollback(found, options);
    const auto site = rollback_context(context, options.common, record);
    const auto preview = change::preview_rollback(site, options, session, record);
    const change::RollbackStrategy& choice = preview.strategy;
    if (options.dry_run) {
        change::report_retained_copy(session, change::copy_name(found));
        return print(
            context,
            {{"change", found.id},
             {"way", to_string(choice.way)},
             {"why", choice.why},
             {"losses", preview.losses}},
            preview_summary(options, preview) + "; nothing was rolled back\n"
        );
    }
    if (choice.way == change::RollbackMethod::nothing) {
        const auto restored = change::clean_up_without_rollback(site, record, choice);
        return finish_rollback(context, options.common, record, choice, restored);
    }
    try {
        confirm_undo(plan.database, options, preview);
    } catch (const Error&) {
        change::report_retained_copy(session, change::copy_name(found));
        if (change::is_settling_paused(site.connect).value_or(false)) {
            std::cerr << change::settling_text(site.connect);
        }
        throw;
    }
    options.lose.insert(options.lose.end(), preview.losses.begin(), preview.losses.end());
    options.shown = preview.shown;
    lock.work_on(record.id());
    const auto restored = change::roll_back(site, options, session, record, choice);
    finish_rollback(context, options.common, record, choice, restored);
}

void add_rollback_options(Command& verb, RecoverOptions& options) {
    options.common.add_to(verb);
    options.common.backups.add_to(verb);
    add_hold_options(verb, options.hold);
    add_confirm_option(verb, options.common.confirm);
    verb.add_flag(
        "--restore", options.by_restore, "restore the backup even if a downgrade would work"
    );
    verb.add_flag(
            "--downgrade",
            options.by_downgrade,
            "run the downgrade even if it doesn't bring all data back"
    )
        ->excludes("--restore");
    verb.add_flag(
        "--charge-again",
        options.charge_again,
        "don't copy newer pours into the restored database; taps resend them, and they are charged "
        "at the backup's prices"
    );
    verb.add_option("--lose", options.lose, "data that you accept to lose, as named in the error")
        ->type_name("NAME");
}

void add_undo_command(Command& family, Context& context) {
    const auto options = std::make_shared<RecoverOptions>();
    Command* verb = add_verb(
        family,
        context,
        "undo",
        "roll back the last change; shows what would be lost before it asks"
    );
    add_rollback_options(*verb, *options);
    verb->add_flag("--dry-run", options->dry_run, "only show the method and what would be lost");
    verb->footer(
        {.examples = {"tapline-central change undo"},
         .notes = "It ends by listing the guests who paid a price that the change had set "
                  "(docs/reference/undo.md)."}
    );
    verb->callback([&context, options] {
        run_undo(context, *options);
        if (!options->dry_run) {
            take_closing_backup(context);
        }
    });
}

}  // namespace

void undo_change(
    const Context& context,
    const ChangeOptions& options,
    const std::vector<std::string>& lose,
    bool by_downgrade,
    const change::HoldTimes& hold
) {
    RecoverOptions request;
    request.common = options;
    request.lose = lose;
    request.by_downgrade = by_downgrade;
    request.hold = hold;
    run_undo(context, request);
}

void add_change_recover(Command& family, Context& context) {
    add_undo_command(family, context);
    const auto options = std::make_shared<RecoverOptions>();
    Command* verb = add_verb(
        family,
        context,
        "recover",
        "roll back a failed or closed change: by downgrade if the rehearsal showed that to be "
        "safe, otherwise by restoring its backup"
    );
    add_rollback_options(*verb, *options);
    verb->add_option("--phases", options->phases, "roll back only these phases of a key conversion")
        ->one_of({"current", "current-and-previous"})
        ->excludes("--restore")
        ->excludes("--downgrade");
    verb->footer(
        {.examples = {"tapline-central change recover c0007"},
         .notes = "No data written by taps is lost, unless you use --charge-again."}
    );
    verb->callback([&context, options] {
        recover(context, *options);
        take_closing_backup(context);
    });
    add_change_transfer(family, context);
}

}  // namespace tapline::cli
