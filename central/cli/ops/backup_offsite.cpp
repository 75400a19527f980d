#include "central/cli/ops/backup_offsite.hpp"

#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ops/backup_sources.hpp"
#include "central/cli/ops/backup_work.hpp"
#include "central/cli/support/doctor_scope.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/offsite.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;

struct OffsiteArguments {
    BackupOptions common;
    std::string key;
    std::string archive;
    bool replace = false;
    bool off = false;
    bool only_decisions = false;
};

void make_recovery_key(const Context& context, const OffsiteArguments& arguments) {
    static_cast<void>(context.settings());  // refuses a --config that doesn't exist
    const auto installed = public_key_file(context);
    const std::string fingerprint =
        backup::install_recovery_key(arguments.key, installed, arguments.replace).fingerprint();
    refresh_backup_checks(context);
    print(
        context,
        {{"fingerprint", fingerprint}, {"key", arguments.key}, {"public_key", installed.string()}},
        recovery_key_advice(arguments.key, fingerprint) +
            fmt::format(
                "Its public half stays in {}. Now run `tapline-central backup take`.\n",
                installed.string()
            )
    );
}

void stop_requiring_copies(const Context& context) {
    if (!context.settings().backup.copy_command.empty()) {
        throw Error(
            ErrorKind::refused,
            "copy_configured",
            "backup.copy_command is set, so the next backup would require copies again",
            "remove it from the configuration of every central first"
        );
    }
    pg::Session session(context.connect_options());
    fleet::set_copy_required(session, false);
    print(
        context,
        {{"copy_required", false}},
        "from the next verified backup on, devices prune without an off-site copy\n"
    );
}

void copy_now(Context& context, const OffsiteArguments& arguments) {
    if (context.settings().backup.copy_command.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_copy_command",
            "no command is set that copies backups off this machine",
            "run `sudo tapline-central settings set backup.copy_command COMMAND`; "
            "docs/reference/backups.md has examples for rclone "
            "and rsync"
        );
    }
    const backup::Store store = arguments.common.store(context);
    Json json = copy_backups(context, store);
    const auto all = store.list();
    const auto newest = std::find_if(all.begin(), all.end(), [](const backup::Manifest& each) {
        return !each.copied_at.empty();
    });
    const auto missing =
        newest == all.end() ? std::vector<std::string>() : missing_for_rebuild(store, newest->id);
    json["missing"] = missing;
    std::cerr << (context.json ? "" : missing_text(missing));
    print(context, json, counted(json.at("copied").size(), "backup") + " copied\n");
}

void copy_only_decisions(const Context& context, const OffsiteArguments& arguments) {
    backup::CopyOptions options = copy_options(context);
    if (!options.command.empty()) {
        options.timeout = std::min<std::chrono::seconds>(options.timeout, std::chrono::minutes(1));
        backup::copy_decisions(arguments.common.store(context), context.connect_options(), options);
    }
    print(context, Json::object(), "");
}

void unseal_archive(const Context& context, const OffsiteArguments& arguments) {
    const backup::RecoveryKey key = backup::read_recovery_key(arguments.key);
    const backup::Store store = arguments.common.store(context);
    const std::string id = backup::extract_archive(arguments.archive, key, store).id;
    const std::string directory = store.directory().string();
    print(
        context,
        {{"backup", id}, {"directory", directory}},
        fmt::format(
            "{} is in {}, where `backup verify` and `backup restore` can use it\n", id, directory
        )
    );
}

void warn_if_copy_required(const Context& context) {
    pg::Session session(context.connect_options());
    if (fleet::records_backups(session) && fleet::is_copy_required(session)) {
        std::cerr << "note: devices won't prune by this backup, because the database requires an "
                     "off-site copy. Set backup.copy_command, or run `tapline-central backup copy "
                     "--off`.\n";
    }
}

}  // namespace

std::vector<std::string> missing_for_rebuild(const backup::Store& store, const std::string& id) {
    if (const auto bundle = backup::read_bundle(store, id)) {
        return bundle->missing;
    }
    return {"roles, settings, certificates and change records: it holds only the database"};
}

std::string missing_text(const std::vector<std::string>& missing) {
    constexpr std::size_t max_line_bytes = 1'000;
    std::string text = missing.empty() ? "" : "A server rebuilt from this backup would lack:\n";
    for (const std::string& line : missing) {
        text += fmt::format("- {}\n", printable(line, max_line_bytes));
    }
    return text;
}

std::string recovery_key_advice(const std::string& file, const std::string& fingerprint) {
    return fmt::format(
        "The recovery key {} is in {}.\nKeep it in two places away from this server, such as a "
        "password manager and paper, then delete that file.\nWithout it, nobody can read the "
        "off-site copies or the secrets in a backup.\n",
        fingerprint,
        file
    );
}

void announce_copy_command(const Context& context) {
    if (!context.settings().backup.copy_command.empty()) {
        pg::Session session(context.connect_options());
        if (fleet::records_backups(session)) {
            fleet::set_copy_required(session, true);
        }
    }
}

Json copy_backups(Context& context, const backup::Store& store) {
    const backup::CopyOptions options = copy_options(context);
    Json json{{"copied", Json::array()}, {"copy_error", nullptr}};
    if (options.command.empty()) {
        warn_if_copy_required(context);
        return json;
    }
    // backup_work() would need the database to be up.
    backup::Work work;
    work.connect = context.connect_options();
    work.reporter = run_options(context).reporter;
    work.stop = &stop_requested();
    const backup::CopyResult result = backup::copy_offsite(store, work, options);
    json["copied"] = result.copied;
    if (const auto& error = result.failure) {
        json["copy_error"] = {
            {"kind", error->code()}, {"message", error->what()}, {"hint", error->hint()}};
        std::cerr << render_error(program_name, *error);
        // Such a command did what it says. The backup has no off-site copy, and `status` says so.
        context.exit_code = error->code() == "copy_is_local" ? 0 : exit_code(error->kind());
    }
    return json;
}

void add_backup_offsite_verbs(Command& family, Context& context) {
    const auto arguments = std::make_shared<OffsiteArguments>();
    Command* verb = add_verb(
        family,
        context,
        "key",
        "create the recovery key that encrypts secrets and off-site copies",
        {.examples = {"tapline-central backup key /media/usb/recovery.key"}}
    );
    verb->add_option("file", arguments->key, "where to write the key; a key that is there is used")
        ->required();
    verb->add_flag("--replace", arguments->replace, "replace the key that this server has");
    verb->callback([&context, arguments] { make_recovery_key(context, *arguments); });

    verb = add_verb(
        family, context, "copy", "run the copy command for backups without an off-site copy"
    );
    arguments->common.add_directory_to(*verb);
    verb->add_flag("--off", arguments->off, "let devices prune without off-site copies again");
    verb->add_flag(
            "--decisions", arguments->only_decisions, "copy the decisions since the last backup"
    )
        ->excludes("--off");
    verb->callback([&context, arguments] {
        if (arguments->off) {
            stop_requiring_copies(context);
        } else if (arguments->only_decisions) {
            copy_only_decisions(context, *arguments);
        } else {
            copy_now(context, *arguments);
        }
    });

    verb =
        add_verb(family, context, "unseal", "decrypt an off-site copy into the backup directory");
    arguments->common.add_directory_to(*verb);
    verb->add_option("file", arguments->archive, "a file ID.sealed")->required();
    verb->add_option("--recovery-key", arguments->key, "the file that `backup key` wrote")
        ->type_name("FILE")
        ->required();
    verb->callback([&context, arguments] { unseal_archive(context, *arguments); });
}

}  // namespace tapline::cli
