#include "central/ops/backup/offsite.hpp"

#include <algorithm>
#include <set>

#include <fcntl.h>
#include <sys/file.h>

#include <fmt/format.h>

#include "central/ingest/decisions/decision_file.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/collect.hpp"
#include "common/row_hash.hpp"
#include "common/spdlog.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

constexpr const char* outgoing_name = "outgoing";
constexpr std::string_view file_placeholder = "{file}";

PublicKey key_for_copies(const CopyOptions& options) {
    if (options.command.find(file_placeholder) == std::string::npos) {
        throw Error(
            ErrorKind::usage,
            "config",
            "backup.copy_command must contain {file}",
            "write for example: copy_command = \"rclone copy {file} offsite:tapline\""
        );
    }
    if (const auto key = read_public_key(options.public_key)) {
        return *key;
    }
    throw Error(
        ErrorKind::refused,
        "no_recovery_key",
        "a backup leaves this machine only encrypted, and there is no recovery key",
        "run `tapline-central backup key FILE`, and then `tapline-central backup take`"
    );
}

/// Also removes the archive that a killed run has left.
FileDescriptor lock_copies(const Store& store) {
    FileDescriptor lock(::open(store.directory().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        throw Error(
            ErrorKind::refused,
            "copy_busy",
            fmt::format("another process is copying the backups in {}", store.directory().string()),
            "run `tapline-central backup copy` when it has ended"
        );
    }
    std::error_code ignored;
    fs::remove_all(store.directory() / outgoing_name, ignored);
    return lock;
}

/// Call it with the lock.
void copy_backup(
    const Store& store,
    const std::string& id,
    const Work& work,
    const CopyOptions& options,
    const PublicKey& key
) {
    static_cast<void>(read_bundle(store, id));  // throws if it is damaged
    const ScopedPath outgoing(store.directory() / outgoing_name);
    make_secret_directory(outgoing.path());
    give_to_directory_owner(outgoing.path());
    const ScopedPath archive(outgoing.path() / (id + archive_suffix));
    work.reporter.say(fmt::format("copying {} off this machine", id));
    const Manifest archived = write_archive(store, id, key, archive.path());
    test_stop_at("backup.sealed");
    const bool has_arrived = send_file(options, archive.path(), work.stop);
    test_stop_at("backup.copied");
    store.mark_copied(archived, has_arrived);
    test_stop_at("backup.copy_marked");
}

/// Such a copy would need both keys, so it must not be the one that a rebuild chooses.
void refuse_replaced_key(const Store& store, const std::string& id, const PublicKey& key) {
    const auto bundle = read_bundle(store, id);
    if (bundle && !bundle->sealed_to.empty() && bundle->sealed_to != key.fingerprint()) {
        throw Error(
            ErrorKind::data,
            "recovery_key_replaced",
            fmt::format("the secrets of {} need a recovery key that has been replaced", id),
            "run `tapline-central backup take`"
        );
    }
}

/// A backup must leave the machine also while its database is away.
void try_noting_copy(const Work& work) {
    try {
        if (pg::Session session(work.connect); fleet::records_backups(session)) {
            fleet::note_copy_begun(session);
        }
    } catch (const Error& error) {
        spdlog::debug("the copy's start isn't recorded: {}", error.what());
    }
}

void copy_pending(
    const Store& store, const Work& work, const CopyOptions& options, CopyResult& result
) {
    const FileDescriptor lock = lock_copies(store);
    const PublicKey key = key_for_copies(options);
    try_noting_copy(work);
    const fs::path last_command = store.directory() / "copy_command.sha256";
    const std::string command = to_hex(sha256(options.command));
    const bool is_new_command = try_read_file(last_command).value_or(command) != command;
    bool has_verified_copy = false;  // of a newer backup
    for (const Manifest& manifest : store.list()) {
        const bool is_for_rebuild = !has_verified_copy && !manifest.verified_at.empty();
        const bool needs_copy = manifest.copied_at.empty() || (is_for_rebuild && is_new_command);
        try {
            if (needs_copy && !has_verified_copy) {
                refuse_replaced_key(store, manifest.id, key);
            }
            if (needs_copy) {
                copy_backup(store, manifest.id, work, options, key);
                result.copied.push_back(manifest.id);
            }
            if (is_for_rebuild) {
                has_verified_copy = true;
                write_secret_file(last_command, command);
                give_to_directory_owner(last_command);
            }
        } catch (const Error& failure) {
            if (failure.kind() != ErrorKind::data) {
                throw;
            }
            result.failure = result.failure.value_or(failure);
        }
    }
}

void record_copies(const Store& store, const Work& work, const CopyResult& result) {
    pg::Session session(work.connect);
    if (!fleet::records_backups(session)) {
        return;
    }
    fleet::set_copy_required(session, true);
    // The newest one that this database knows holds all pours of the older ones.
    for (const Manifest& manifest : store.list()) {
        if (!manifest.verified_at.empty() && !manifest.copied_at.empty() &&
            fleet::mark_backup_copied(session, manifest.id).has_value()) {
            fleet::set_copy_unchecked(session, !manifest.has_arrived);
            break;
        }
    }
    fleet::set_copy_error(session, result.failure ? result.failure->what() : "");
}

/// Sends the file under this backup's name, unless it has done so already. The backup's own
/// decisions go too, because a recovery may have to use an earlier backup. Returns whether it has
/// sent the file.
bool copy_decisions_since(const Store& store, const Manifest& backup, const CopyOptions& options) {
    const fs::path file = decisions::file_of(store.directory(), backup.database);
    const auto text = read_file_if_exists(file, decisions::max_file_bytes);
    if (!text || !decisions::has_decisions_of(*text, backup.database)) {
        return false;
    }
    const fs::path mark = file.string() + ".copied";
    const std::string digest = to_hex(sha256(backup.id + options.command + *text));
    if (try_read_file(mark) == digest) {
        return false;
    }
    const ScopedPath outgoing(store.directory() / "outgoing-decisions", ScopedPath::Kind::tree);
    make_secret_directory(outgoing.path());
    give_to_directory_owner(outgoing.path());
    const fs::path sealed = outgoing.path() / (backup.id + decisions::file_suffix);
    write_secret_file(sealed, seal(*text, key_for_copies(options)));
    send_file(options, sealed, nullptr);
    write_secret_file(mark, digest);
    give_to_directory_owner(mark);
    return true;
}

}  // namespace

void copy_decisions(
    const Store& store, const pg::ConnectOptions& home, const CopyOptions& options
) {
    const std::vector<Manifest> all = store.list();
    std::optional<Error> failure;
    bool has_sent = false;
    try {
        std::set<std::string> databases;
        for (const Manifest& each : all) {
            if (!each.copied_at.empty() && databases.insert(each.database).second) {
                has_sent |= copy_decisions_since(store, each, options);
            }
        }
    } catch (const Error& error) {
        failure = error;
    }
    // The error of a backup's own copy stays.
    if (std::ranges::none_of(all, &std::string::empty, &Manifest::copied_at) &&
        (has_sent || failure)) {
        if (pg::Session session(home); fleet::records_backups(session)) {
            fleet::set_copy_error(session, failure ? failure->what() : "");
        }
    }
    if (failure) {
        throw Error(*failure);
    }
}

CopyResult copy_offsite(const Store& store, const Work& work, const CopyOptions& options) {
    CopyResult result;
    try {
        copy_pending(store, work, options, result);
    } catch (const Error& failure) {
        result.failure = failure;
        if (failure.code() == "copy_busy") {
            return result;  // the other process records how it went
        }
    }
    try {
        record_copies(store, work, result);
    } catch (const Error& failure) {
        result.failure = result.failure.value_or(failure);
    }
    return result;
}

BackgroundCopy::BackgroundCopy(const Store& store, const Work& work, const std::string& id)
    : work_(work) {
    Sources sources;
    if (work.find_sources) {
        work.find_sources(sources);
    }
    if (!sources.copy.command.empty()) {
        running_ = std::async(std::launch::async, [this, store, id, options = sources.copy] {
            Work quiet;
            quiet.stop = &stop_;
            const FileDescriptor lock = lock_copies(store);
            copy_backup(store, id, quiet, options, key_for_copies(options));
        });
    }
}

BackgroundCopy::~BackgroundCopy() {
    constexpr std::chrono::seconds patience{30};
    if (!running_.valid()) {
        return;
    }
    if (work_.stop == nullptr || !*work_.stop) {
        running_.wait_for(patience);
    }
    stop_ = true;
    try {
        running_.get();
    } catch (const std::exception& failure) {
        work_.reporter.say(fmt::format(
            "the change's backup isn't off-site yet ({}); `backup copy` or the next backup "
            "copies it",
            failure.what()
        ));
    }
}

}  // namespace tapline::backup
