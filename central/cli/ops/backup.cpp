// backup: how far devices may prune, told by backups that are verified.
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/support/doctor_scope.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/current_schema.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"

namespace tapline::cli {

namespace {

void begin(const Context& context, const std::string& note) {
    pg::Session session(context.connect_options());
    access::require_installed(session);
    const auto begun = fleet::begin_backup(session, note, revision::who());
    print(
        context,
        {{"backup", begun.id}, {"journals", begun.journals}},
        fmt::format(
            "{}\n{} recorded. Take the backup now; after you have restored and checked it, run: "
            "tapline-central backup mark-verified {}\n",
            begun.id,
            counted(begun.journals, "journal"),
            begun.id
        )
    );
}

void mark_verified(const Context& context, const std::string& id, bool is_copied) {
    announce_copy_command(context);
    pg::Session session(context.connect_options());
    access::require_installed(session);
    auto moved = fleet::mark_backup_verified(session, id, revision::who());
    if (is_copied) {
        moved += fleet::mark_backup_copied(session, id).value_or(0);
    }
    const std::string effect =
        !is_copied && fleet::is_copy_required(session)
            ? "devices keep its pours until it is off this machine: then repeat this with --copied"
            : "devices may now prune more pours from " + counted(moved, "journal");
    print(
        context, {{"backup", id}, {"moved", moved}}, fmt::format("{} is verified; {}\n", id, effect)
    );
    check_after_backup(context, context.settings().backup.directory);
}

}  // namespace

void add_backup_verbs(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "backup",
        "take, verify and restore backups; devices may delete pours that are in a verified backup"
    );
    family->require_subcommand();
    family->footer(
        {.examples =
             {"tapline-central backup take",
              "tapline-central backup verify 20261218T030000-3f9a1c07",
              "tapline-central backup unseal /mnt/copy/backup.sealed --recovery-key recovery.key",
              "tapline-central backup list",
              "tapline-central backup begin --note 'nightly'",
              "(take it, restore it elsewhere, check it)",
              "tapline-central backup mark-verified 20261120T031500-9f3c2a10"},
         .notes = "With another tool:"}
    );
    add_backup_file_verbs(*family, context);
    add_backup_offsite_verbs(*family, context);
    const auto note = std::make_shared<std::string>();
    Command* verb = add_verb(
        *family, context, "begin", "record the journal cursors before a backup with another tool"
    );
    verb->add_option("--note", *note, "a note on where the backup will be stored");
    verb->callback([&context, note] { begin(context, *note); });

    const auto id = std::make_shared<std::string>();
    verb = add_verb(
        *family,
        context,
        "mark-verified",
        "record that another tool's backup was restored and checked"
    );
    verb->add_option("id", *id, "the backup id that `backup begin` printed")->required();
    const auto is_copied = std::make_shared<bool>(false);
    verb->add_flag("--copied", *is_copied, "the backup is also stored off this machine");
    verb->callback([&context, id, is_copied] { mark_verified(context, *id, *is_copied); });
}

}  // namespace tapline::cli
