// `uninstall`: removes tapline from the bar's database.
#include "central/ops/setup/uninstall.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/maintainers.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/resume.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct UninstallOptions {
    ChangeOptions change;
    bool force = false;
    bool dry_run = false;
};

void refuse_open_change(pg::Session& session, const std::string& directory) {
    if (const auto open = change::find_open_change(session, directory)) {
        throw Error(
            ErrorKind::refused,
            "change_open",
            fmt::format("the change {} isn't over", open->id),
            "nothing was removed; finish, undo or abandon it: `tapline-central change status`"
        );
    }
}

/// Names each of them, and refuses unless the removal is forced.
Json report_leftovers(const std::vector<setup::Leftover>& leftovers, bool force) {
    Json list = Json::array();
    for (const auto& [kind, subject, message] : leftovers) {
        list.push_back({{"kind", kind}, {"subject", subject}, {"message", message}});
        std::cerr << fmt::format("- {}\n", printable(message));
    }
    if (!leftovers.empty() && !force) {
        throw Error(
            ErrorKind::refused,
            "not_ready_to_leave",
            fmt::format(
                "{} would be left behind, such as: {}",
                counted(leftovers.size(), "thing"),
                printable(leftovers.front().message)
            ),
            "nothing was removed. Resolve the quarantine. For each device, run `sudo tapline-agent "
            "journal handover --undo` there and `tapline-central devices retire NAME --reason "
            "WHY` here (docs/guides/leaving.md). With --force, tapline never charges the pours "
            "that wait, "
            "but the backend may have"
        );
    }
    return list;
}

struct RehearsedBackup {
    std::string id;
    std::string file;
    setup::UninstallRehearsal rehearsal;
};

RehearsedBackup back_up_and_rehearse(const Context& context, const UninstallOptions& options) {
    const BackupOptions& backups = options.change.backups;
    const backup::Store store = backups.store(context);
    const backup::Work work = options.change.site(context).work;
    const backup::TrialPlace place = backups.trial_place(context);
    // The backup of a change is kept for a year.
    const backup::TakeOptions how{revision::who(), "uninstall", "tapline's last records"};
    const backup::Manifest taken = backup::take(store, work, how);
    const backup::TrialCopy copy =
        backup::verify(store, taken, work, place, backups.jobs(context), how.who);
    pg::Session session(backup::as_at_home(work.connect, copy));
    return {taken.id, store.dump(taken.id).string(), setup::rehearse_uninstall(session)};
}

void run_uninstall(Context& context, const UninstallOptions& options) {
    pg::Session session(context.connect_options());
    const std::string database = change::identify(session).name;
    Json json{{"database", database}, {"removed", false}, {"backup", nullptr}};
    if (!setup::is_installed(session)) {
        print(context, json, fmt::format("tapline isn't installed in {}\n", database));
        return;
    }
    access::require_maintainer(session, "uninstall");
    const change::SharedLock lock = options.change.lock(context, "uninstall");
    refuse_open_change(session, options.change.changes(context));
    const auto leftovers = setup::find_leftovers(session);
    json["left_behind"] = report_leftovers(leftovers, options.force);
    const auto [backup_id, file, rehearsal] = back_up_and_rehearse(context, options);
    json["backup"] = backup_id;
    json["statements"] = rehearsal.statements;
    const std::string summary = fmt::format(
        "The backup {} is verified, and has tapline's {}. On a copy of it, these statements left "
        "all rows of the bar's {} as they were:\n  {}\n",
        backup_id,
        counted(rehearsal.records.at("tapline.receipt"), "receipt"),
        counted(rehearsal.tables, "table"),
        joined(rehearsal.statements, "\n  ")
    );
    if (options.dry_run) {
        print(context, json, summary + "Nothing was removed.\n");
        return;
    }
    std::cerr << summary;
    require_word(
        database,
        options.change.confirm,
        fmt::format("this removes tapline from {}", context.database().masked)
    );
    setup::uninstall(session, rehearsal.records, leftovers);
    json["removed"] = true;
    print(
        context,
        json,
        fmt::format(
            "tapline is removed from {}. Its records remain only in {}, so keep that file.\n"
            "Now run: sudo systemctl disable --now tapline-central tapline-backup.timer "
            "tapline-remind.timer\n",
            database,
            file
        )
    );
}

}  // namespace

void add_uninstall_command(Command& app, Context& context) {
    const auto options = std::make_shared<UninstallOptions>();
    Command* command = add_verb(
        app,
        context,
        "uninstall",
        "remove tapline's schema, triggers and grants, and keep every row of the bar",
        {.examples =
             {"tapline-central uninstall --dry-run",
              "tapline-central uninstall --confirm bar-PROD-OK"},
         .notes = "It takes a backup, rehearses on it, and asks. Hand the taps back first: "
                  "docs/guides/leaving.md."}
    );
    command->add_flag("--dry-run", options->dry_run, "stop after the backup and the rehearsal");
    command->add_flag(
        "--force", options->force, "go on although pours wait or devices are handed over"
    );
    options->change.add_to(*command, false);
    options->change.backups.add_directory_to(*command);
    add_confirm_option(*command, options->change.confirm);
    command->callback([&context, options] { run_uninstall(context, *options); });
}

}  // namespace tapline::cli
