// change recover: the way back, chosen by what the rehearsal proved and what is in the database.
#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/operator_name.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ops/change/notice.hpp"
#include "central/ops/change/phases.hpp"
#include "central/ops/change/recover.hpp"
#include "central/ops/change/status_text.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

struct RecoverOptions : change::RollbackRequest {
    ChangeOptions common;
    std::string phases;
};

std::string outcome_text(
    const std::string& database, const std::string& change, const change::Restored& restored
) {
    if (restored.kept.empty()) {
        return fmt::format("{} is as it was before {}\n", database, change);
    }
    const change::CarriedSince& carried = restored.carried;
    std::string pours = fmt::format(
        "{} carried over and charged as before ({})",
        counted(carried.pours, "later pour was", "later pours were"),
        settle::money_text(carried.charged_cents)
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

void recover(const Context& context, const RecoverOptions& options) {
    const std::string directory = options.common.changes(context);
    change::Lock lock(directory, "recover", change::change_author().who);
    change::Record record = options.common.record(context, change::Record::Trust::any);
    const change::Change found = change::fold(record);
    change::require_recoverable(directory, found, options.phases);
    const change::Plan& plan = found.planned();
    pg::Session session(context.connect_options());
    change::require_planned_database(session, plan);
    const change::DatabaseLock alone(context.connect_options());
    change::require_own_heads(session, found);
    if (!options.phases.empty()) {
        return recover_phases(context, options, session, record, lock);
    }
    const change::RollbackStrategy choice =
        change::choose_rollback_strategy(session, record, options.by_restore);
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
        change::ChangeContext site = options.common.site(context);
        // The run may have been given another directory by a flag.
        if (choice.way == change::RollbackMethod::restore &&
            options.common.backups.directory.empty()) {
            const auto recorded = change::backups_of(record);
            site.backups = recorded.empty() ? site.backups : recorded;
        }
        restored = change::roll_back(site, options, session, record, choice);
    } else {
        restored = change::clean_up_without_rollback(context.connect_options(), record, choice);
    }
    const auto lost_files = change::lost_files_of(record);
    const std::int64_t settled = settle_refused(context, found.id);
    record.add(
        change::EventKind::recovered,
        {{"way", way},
         {"failed_is_kept_as", restored.kept},
         {"settings_left", restored.settings_left},
         {"lost_rows_files", lost_files},
         {"settled_from_quarantine", settled}}
    );
    change::announce(context.connect_options(), record);
    change::notify(context.settings().change, record, "recovered", choice.why);
    print(
        context,
        {{"change", found.id},
         {"way", way},
         {"why", choice.why},
         {"kept_as", restored.kept},
         {"carried", change::to_json(restored.carried)},
         {"settings_left", restored.settings_left},
         {"lost_rows_files", lost_files},
         {"settled_from_quarantine", settled}},
        outcome_text(plan.database, found.id, restored) +
            (restored.kept.empty() && !(plan.settings.app_role + plan.settings.gateway_role).empty()
                 ? "app_role and gateway_role keep any rights that the change granted\n"
                 : "") +
            (restored.kept.empty() && !plan.settings.page_role.empty()
                 ? "page_role keeps any rights that the change granted\n"
                 : "") +
            change::lost_files_text(record) +
            (settled == 0
                 ? ""
                 : fmt::format("settled {} that the change had refused\n", counted(settled, "pour"))
            )
    );
}

}  // namespace

void add_change_recover(Command& family, Context& context) {
    const auto options = std::make_shared<RecoverOptions>();
    Command* verb = add_verb(
        family,
        context,
        "recover",
        "roll back a failed or closed change: by downgrade if the rehearsal showed that to be "
        "safe, otherwise by restoring its backup"
    );
    options->common.add_to(*verb);
    options->common.backups.add_to(*verb);
    add_hold_options(*verb, options->hold);
    add_confirm_option(*verb, options->common.confirm);
    verb->add_flag(
        "--restore", options->by_restore, "restore the backup even if a downgrade would work"
    );
    verb->add_flag(
        "--charge-again",
        options->charge_again,
        "don't copy newer pours into the restored database; taps resend them, and they are charged "
        "at the backup's prices"
    );
    verb->add_option("--lose", options->lose, "data that you accept to lose, as named in the error")
        ->type_name("NAME");
    verb->add_option("--phases", options->phases, "roll back only these phases of a key conversion")
        ->one_of({"current", "current-and-previous"})
        ->excludes("--restore");
    verb->footer(
        "No data written by taps is lost, unless you use --charge-again.\n"
        "Example:\n"
        "  tapline-central change recover c0007"
    );
    verb->callback([&context, options] { recover(context, *options); });
}

}  // namespace tapline::cli
