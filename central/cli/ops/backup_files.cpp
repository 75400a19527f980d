// backup take, verify, restore, list: backups that central makes itself.
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/ops/backup_offsite.hpp"
#include "central/cli/ops/backup_remove.hpp"
#include "central/cli/ops/backup_sources.hpp"
#include "central/cli/ops/backup_work.hpp"
#include "central/cli/support/doctor_scope.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/url.hpp"
#include "central/ingest/decisions/decision_file.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/restore.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using Json = nlohmann::ordered_json;
using backup::Manifest;
using backup::Store;

struct BackupFileOptions {
    BackupOptions common;
    SourceFlags sources;
    std::string note;
    std::string id;
    std::string into;
    bool no_verify = false;
};

Json manifest_json(const Manifest& one) {
    std::int64_t rows = 0;
    for (const auto& [name, sum] : one.tables) {
        rows += sum.rows;
    }
    return {
        {"backup", one.id},
        {"database", one.database},
        {"taken_at", one.taken_at},
        {"taken_by", one.taken_by},
        {"change", one.change},
        {"heads", one.heads},
        {"bytes", one.bytes},
        {"rows", rows},
        {"sha256", one.sha256},
        {"took_ms", one.took_ms},
        {"verified_at", one.verified_at},
        {"verified_by", one.verified_by},
        {"restore_ms", one.restore_ms},
        {"restore_needs", one.restore_needs},
        {"excluded", one.excluded},
        {"copied_at", one.copied_at},
        {"has_arrived", one.has_arrived}};
}

std::string restore_notes(const Manifest& one) {
    std::string text =
        one.excluded.empty() ? "" : fmt::format("  it lacks: {}\n", joined(one.excluded));
    for (const std::string& need : one.restore_needs) {
        text += fmt::format("  to restore it: {}\n", need);
    }
    return text;
}

std::string backups_table(const std::vector<Manifest>& backups, std::size_t width) {
    TextTable table(
        {{"BACKUP"},
         {.title = "DATABASE", .drop_order = 2},
         {"TAKEN"},
         {"MIB", 0, TextTable::right},
         {"VERIFIED"},
         {"OFF-SITE"},
         {.title = "CHANGE", .drop_order = 1}}
    );
    std::string notes;
    for (const Manifest& one : backups) {
        table.add(
            one.id,
            printable(one.database),
            one.taken_at,
            fmt::format("{:.1f}", static_cast<double>(one.bytes) / (1 << 20)),
            one.verified_at.empty() ? "NO" : "yes",
            one.has_arrived ? "yes" : (one.copied_at.empty() ? "no" : "unchecked"),
            one.change
        );
        notes += restore_notes(one).empty() ? "" : one.id + ":\n" + restore_notes(one);
    }
    return table.text(width) + notes;
}

std::string manifest_line(const Manifest& one) {
    const char* copied = one.has_arrived ? "  copied off-site " : "  handed to the copy command ";
    std::string text = fmt::format(
        "{}  {}  {:.1f} MiB, taken in {} s  {}{}{}\n",
        one.id,
        one.database,
        static_cast<double>(one.bytes) / (1 << 20),
        one.took_ms / 1'000,
        one.verified_at.empty()
            ? "NOT verified"
            : fmt::format("verified {}, restored in {} s", one.verified_at, one.restore_ms / 1'000),
        one.copied_at.empty() ? "" : copied + one.copied_at,
        one.change.empty() ? "" : "  change " + one.change
    );
    return text + restore_notes(one);
}

void take_copy_mark(const Store& store, Manifest& manifest) {
    const Manifest stored = store.read(manifest.id);
    manifest.copied_at = stored.copied_at;
    manifest.has_arrived = stored.has_arrived;
}

/// Returns why the off-site copy has failed, if it has.
std::optional<std::string> take(Context& context, const BackupFileOptions& options) {
    context.reuse_connections();
    const Store store = options.common.store(context);
    backup::Work work = backup_work(context);
    work.find_sources = [&](backup::Sources& sources) {
        sources = backup_sources(context, {options.sources.tls, options.sources.changes, true});
        add_rebuild_checks(context, store, sources);
    };
    backup::TakeOptions how{revision::who(), "", options.note};
    // Before the dump, which may take an hour: a copy that has no place is told at once.
    const auto trial =
        options.no_verify ? std::nullopt : std::optional(options.common.trial_place(context));
    if (pg::Session session(work.connect); !pg::exclude_patterns(session).empty()) {
        std::cerr << pg::unmatched_patterns_text(session);
    }
    auto old = remove_expired(context, store, options.common);
    Manifest made = backup::take(store, work, how);
    const auto missing = missing_for_rebuild(store, made.id);
    try {
        if (trial) {
            const int jobs = options.common.jobs(context);
            made = backup::verify(store, made, work, *trial, jobs, how.who).manifest;
        }
    } catch (const Error&) {
        std::cerr << fmt::format("{} is kept, and marked as NOT verified\n", made.id);
        // The dump may be sound, and the server may be about to fail.
        if (!*work.stop && !context.settings().backup.copy_command.empty()) {
            static_cast<void>(copy_backups(context, store));
        }
        throw;
    }
    const Json copies = copy_backups(context, store);
    take_copy_mark(store, made);
    std::ranges::copy(remove_expired(context, store, options.common), std::back_inserter(old));
    Json json = manifest_json(made);
    json["removed"] = old;
    json["missing"] = missing;
    json.update(copies);
    std::cerr << (context.json ? "" : missing_text(missing));
    print(
        context, json, manifest_line(made) + (old.empty() ? "" : "removed " + joined(old) + "\n")
    );
    const Json& error = copies.at("copy_error");
    return error.is_null() ? std::nullopt : std::optional(error.at("message").get<std::string>());
}

/// This is the nightly job.
void take_and_check(Context& context, const BackupFileOptions& options) {
    std::optional<std::string> copy_failure;
    try {
        copy_failure = take(context, options);
    } catch (const std::exception& error) {
        if (!stop_requested()) {
            record_backup_failure(context, error.what());
        }
        throw;
    }
    if (!options.no_verify) {
        check_after_backup(context, options.common.store(context).directory(), copy_failure);
    }
}

void verify(Context& context, const BackupFileOptions& options) {
    const Store store = options.common.store(context);
    Manifest made = store.read(options.id);
    const auto missing = missing_for_rebuild(store, options.id);
    announce_copy_command(context);
    const int jobs = options.common.jobs(context);
    const backup::TrialPlace place = options.common.trial_place(context);
    made = backup::verify(store, made, backup_work(context), place, jobs, revision::who()).manifest;
    const Json copies = copy_backups(context, store);
    take_copy_mark(store, made);
    Json json = manifest_json(made);
    json["missing"] = missing;
    json.update(copies);
    std::cerr << (context.json ? "" : missing_text(missing));
    print(context, json, manifest_line(made));
    if (store.list().front().id == made.id) {
        check_after_backup(context, store.directory());
    }
}

/// Under a name of its own: nothing here writes into a database that is there.
void restore(const Context& context, const BackupFileOptions& options) {
    const Store store = options.common.store(context);
    const Manifest manifest = options.id == "newest"
                                  ? backup::newest_verified_by_name(store, context.database())
                                  : store.read(options.id);
    backup::Work work = backup_work(context);
    work.connect = backup::reachable_database(work.connect);
    const std::string& name = options.into;
    auto [has_gap, notes, obstacle] = change::restore_backup(
        store,
        manifest,
        work,
        {name, options.common.jobs(context)},
        decisions::file_of(store.directory(), manifest.database)
    );
    if (!obstacle.empty()) {
        notes.push_back(fmt::format("in {}, {}", name, obstacle));
    }
    for (const std::string& note : notes) {
        std::cerr << note << '\n';
    }
    print(
        context,
        {{"backup", manifest.id}, {"database", name}, {"gap_recorded", has_gap}, {"notes", notes}},
        fmt::format(
            "{} was restored into the database {} and matches the original; nobody uses that "
            "database yet\n{}",
            manifest.id,
            name,
            has_gap ? "A gap was recorded in it: what people entered since the backup is lost. "
                      "`tapline-central gap` says what you must enter again.\n"
                    : ""
        )
    );
}

/// Those of other tools, which central only knows by name.
void add_foreign(Json& json, std::string& text, const Context& context, const Store& store) {
    pg::Session session(context.connect_options());
    if (!level::has(session, level::Feature::backups)) {
        return;
    }
    for (const auto& one : fleet::list_backups(session)) {
        const auto same = std::find_if(json.begin(), json.end(), [&](const Json& each) {
            return each.at("backup") == one.id;
        });
        if (same != json.end()) {
            (*same)["journals"] = one.journals;
            (*same)["note"] = one.note;
            continue;
        }
        json.push_back(
            {{"backup", one.id},
             {"begun_at", one.begun_at},
             {"begun_by", one.begun_by},
             {"note", one.note},
             {"verified_at", one.verified_at},
             {"verified_by", one.verified_by},
             {"journals", one.journals}}
        );
        text += fmt::format(
            "{}  begun {} by {}  {}{}; its files are not in {}\n",
            one.id,
            one.begun_at,
            one.begun_by,
            one.verified_at.empty()
                ? "not verified"
                : fmt::format("verified {} by {}", one.verified_at, one.verified_by),
            one.note.empty() ? "" : "  " + one.note,
            store.directory().string()
        );
    }
}

void print_backups(const Context& context, const BackupFileOptions& options) {
    const Store store = options.common.store(context);
    Json json = Json::array();
    std::string text;
    std::vector<std::string> unreadable;
    const auto backups = store.list(&unreadable);
    for (const Manifest& one : backups) {
        json.push_back(manifest_json(one));
        text += manifest_line(one);
    }
    if (const auto width = terminal_columns(); width && !backups.empty()) {
        text = backups_table(backups, *width);
    }
    for (const std::string& each : unreadable) {
        text += each + "\n";
    }
    try {
        add_foreign(json, text, context, store);
    } catch (const Error& away) {
        // Who needs a backup most has no database.
        text +=
            fmt::format("the database couldn't be queried: {}\n", printable_message(away.what()));
    }
    print(
        context,
        {{"backups", json}, {"unreadable", unreadable}},
        text.empty() ? "no backups\n" : text
    );
}

}  // namespace

void take_backup(Context& context) {
    take_and_check(context, {});
}

bool take_closing_backup(Context context) {
    context.json = false;
    context.text_to_stderr = true;
    context.is_gated = false;  // its trial restore enters other databases
    try {
        std::cerr << "taking a backup, so that no restore takes this back\n";
        take_backup(context);
        return true;
    } catch (const Error& error) {
        std::cerr << fmt::format(
            "warning: no backup knows of this yet: {}; run `tapline-central backup take`\n",
            error.what()
        );
        return false;
    }
}

void add_backup_file_verbs(Command& family, Context& context) {
    const auto options = std::make_shared<BackupFileOptions>();
    Command* verb = add_verb(
        family, context, "take", "dump the database, then verify the dump by restoring it"
    );
    options->common.add_to(*verb);
    verb->add_option("--note", options->note, "a note to store with the backup");
    verb->add_option(
            "--tls", options->sources.tls, "the certificates, if `serve` gets them by --tls"
    )
        ->type_name("DIR");
    verb->add_option("--changes", options->sources.changes, "the directory of the change records")
        ->type_name("DIR");
    verb->add_flag(
        "--no-verify", options->no_verify, "skip verification; run `backup verify` later"
    );
    verb->footer(
        {.examples = {"tapline-central backup take --backups /srv/backups --keep-days 14"},
         .notes = "The bar stays open. Devices may prune pours that are in a verified backup. With "
                  "backup.copy_command, the backup must also have been copied off this machine. "
                  "Afterwards it checks the newest dumps, the schema and the books, for `status`."}
    );
    verb->callback([&context, options] { take_and_check(context, *options); });

    verb = add_verb(
        family, context, "verify", "restore a backup into a scratch database and compare it"
    );
    options->common.add_to(*verb);
    verb->add_option("id", options->id, "a backup id from `backup list`")->required();
    verb->callback([&context, options] { verify(context, *options); });

    verb = add_verb(family, context, "restore", "restore a backup into a new database");
    options->common.add_to(*verb);
    verb->add_option(
            "id",
            options->id,
            "an id from `backup list`, or newest: this database's latest verified backup"
    )
        ->required();
    verb->add_option("--into", options->into, "the new database; it must not exist yet")
        ->required();
    verb->footer(
        {.examples = {"tapline-central backup restore 20261120T031500-9f3c2a10 --into bar_monday"}}
    );
    verb->callback([&context, options] { restore(context, *options); });

    add_backup_remove(family, context);

    verb = add_verb(family, context, "list", "list the backups and show which are verified");
    options->common.add_to(*verb);
    verb->callback([&context, options] { print_backups(context, *options); });
}

}  // namespace tapline::cli
