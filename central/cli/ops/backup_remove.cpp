#include "central/cli/ops/backup_remove.hpp"

#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "central/cli/ops/change_common.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/ops/backup/take.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli {

namespace {

struct RemoveOptions : Confirmation {
    BackupOptions common;
    std::vector<std::string> ids;
    bool lose_rollback = false;
};

backup::Retention retention_of(const Context& context, const BackupOptions& options) {
    backup::Retention retention{options.keep(context)};
    retention.until_copied = !context.settings().backup.copy_command.empty();
    return retention;
}

std::chrono::sys_seconds now_in_seconds() {
    return std::chrono::floor<std::chrono::seconds>(system_clock().now_utc());
}

/// A backup whose dump is gone must not count as one of the newest verified ones.
std::vector<backup::Manifest> list_for_removal(const backup::Store& store) {
    std::vector<backup::Manifest> all = store.list();
    for (backup::Manifest& manifest : all) {
        if (!store.has_dump(manifest)) {
            manifest.verified_at.clear();
        }
    }
    return all;
}

[[noreturn]] void refuse_removal(const backup::Manifest& manifest, backup::KeepReason reason) {
    std::string why = "it is one of the three newest verified backups";
    std::string remedy = "choose an older one";
    if (reason == backup::KeepReason::awaits_copy) {
        why = "it hasn't been copied off the machine";
        remedy = "run `tapline-central backup copy` first";
    } else if (reason == backup::KeepReason::rollback) {
        why = fmt::format("it is the rollback of the change {}", manifest.change);
        remedy = "add --lose-rollback if that change will never be undone by a restore";
    }
    throw Error(
        ErrorKind::refused,
        "backup_needed",
        fmt::format("the backup {} is still needed: {}", manifest.id, why),
        "nothing was removed; " + remedy
    );
}

void refuse_if_change_is_open(const Context& context, const backup::Manifest& manifest) {
    ChangeOptions options;
    options.id = manifest.change;
    if (!options.id.empty() &&
        std::ranges::contains(change::list_changes(options.changes(context)), options.id) &&
        !change::is_over(change::fold(options.record(context)).state)) {
        throw Error(
            ErrorKind::refused,
            "backup_needed",
            fmt::format("the backup {} belongs to the open change {}", manifest.id, options.id),
            "nothing was removed; finish or undo that change first"
        );
    }
}

/// Returns nullopt for a damaged backup, which nothing can need.
std::optional<backup::Manifest> read_if_intact(const backup::Store& store, const std::string& id) {
    try {
        backup::Manifest manifest = store.read(id);
        const bool is_intact =
            store.has_dump(manifest) && backup::file_digest(store.dump(id)) == manifest.sha256;
        return is_intact ? std::optional(manifest) : std::nullopt;
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::data) {
            throw;
        }
        return std::nullopt;
    }
}

void remove_named(const Context& context, const RemoveOptions& options) {
    const backup::Store store = options.common.store(context);
    const auto needed = backup::needed_backups(
        list_for_removal(store), retention_of(context, options.common), now_in_seconds()
    );
    for (const std::string& id : options.ids) {
        const auto manifest = read_if_intact(store, id);
        if (!manifest) {
            continue;
        }
        refuse_if_change_is_open(context, *manifest);
        if (needed.contains(id) &&
            !(options.lose_rollback && needed.at(id) == backup::KeepReason::rollback)) {
            refuse_removal(*manifest, needed.at(id));
        }
    }
    if (!options.allows(context, [&] { return "would delete " + joined(options.ids) + "\n"; })) {
        return;
    }
    for (const std::string& id : options.ids) {
        store.remove(id);
    }
    print(context, {{"removed", options.ids}}, "removed " + joined(options.ids) + "\n");
}

}  // namespace

std::vector<std::string> remove_expired(
    const Context& context, const backup::Store& store, const BackupOptions& options
) {
    const auto all = list_for_removal(store);
    auto ids = backup::expired(all, retention_of(context, options), now_in_seconds());
    std::erase_if(ids, [&all](const std::string& id) { return id == all.front().id; });
    for (const std::string& id : ids) {
        store.remove(id);
    }
    return ids;
}

void add_backup_remove(Command& family, Context& context) {
    const auto options = std::make_shared<RemoveOptions>();
    Command* verb = add_verb(
        family,
        context,
        "remove",
        "delete backups that nothing needs",
        {.examples = {"tapline-central backup remove 20261218T030000-3f9a1c07"}}
    );
    options->common.add_directory_to(*verb);
    verb->add_option("id", options->ids, "ids from `backup list`")->required();
    verb->add_flag("--lose-rollback", options->lose_rollback, "even if a change took them");
    options->add_to(*verb);
    verb->callback([&context, options] { remove_named(context, *options); });
}

}  // namespace tapline::cli
