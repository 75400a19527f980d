#include "central/ops/backup/offsite.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/archive.hpp"
#include "central/ops/backup/collect.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/scoped_path.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

constexpr const char* outgoing_name = "outgoing";
constexpr std::string_view file_placeholder = "{file}";
constexpr const char* copy_retry_hint =
    "run `tapline-central backup copy` when that is fixed; until then devices keep their pours";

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

Child copy_child(const CopyOptions& options, const fs::path& archive) {
    std::string script;
    for (std::string_view rest = options.command; !rest.empty();) {
        if (take_prefix(rest, file_placeholder)) {
            script += in_shell_quotes(archive);
        } else if (take_prefix(rest, "{secrets}")) {
            script += in_shell_quotes(options.secrets);
        } else {
            script += rest.front();
            rest.remove_prefix(1);
        }
    }
    // In a session of its own, the command can't wait at a password prompt, and the time limit ends
    // all that it has started. A later command in a list or a pipeline must not hide a failed copy.
    Child child{
        {"/usr/bin/setsid", "/bin/bash", "--norc", "-o", "pipefail", "-ec", script}, {}, "/"};
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view pair = *each;
        const std::string_view name = pair.substr(0, pair.find('='));
        if (name != pair && name != "DATABASE_URL" && name != "PGPASSWORD" &&
            !name.starts_with("POSTGRES_")) {
            child.environment.emplace(name, pair.substr(name.size() + 1));
        }
    }
    return child;
}

/// The error's message goes to the page and to webhooks. The command and its output may hold
/// secrets, so only the hint quotes the output.
void run_copy_command(const Work& work, const CopyOptions& options, const fs::path& archive) {
    constexpr std::size_t quoted_bytes = 400;
    ChildLimits limits{options.timeout};
    limits.stop = work.stop;
    ChildEnd end;
    try {
        end = run_child(copy_child(options, archive), limits);
    } catch (const Error& failure) {
        if (failure.code() != "child_limit") {
            throw;
        }
        throw Error(
            ErrorKind::unreachable,
            "copy_failed",
            fmt::format(
                "the copy command was killed at its limit of {} s (copy_timeout_s) or {} MiB of "
                "output",
                options.timeout.count(),
                limits.bytes >> 20U
            ),
            copy_retry_hint
        );
    }
    if (end.exit_code != 0) {
        std::string said(trimmed(end.err.empty() ? end.out : end.err));
        said.erase(0, said.size() - std::min(said.size(), quoted_bytes));
        throw Error(
            ErrorKind::unreachable,
            "copy_failed",
            fmt::format("the copy command failed with exit code {}", end.exit_code),
            (said.empty() ? "" : printable_message(said, quoted_bytes) + "; ") + copy_retry_hint
        );
    }
}

/// rclone, rsync and scp take a destination without its colon for a local directory, and succeed.
void refuse_local_copy(const std::string& command, const fs::path& archive) {
    const auto device_of = [](const fs::path& path) -> std::optional<dev_t> {
        struct stat status {};

        return ::stat(path.c_str(), &status) == 0 ? std::optional(status.st_dev) : std::nullopt;
    };
    for (std::string word : split_at(command, ' ')) {
        std::erase_if(word, [](char c) { return c == '"' || c == '\''; });
        // The command runs in /. An absolute path is the owner's choice, such as a mount.
        const fs::path copy = fs::path("/") / word / archive.filename();
        if (!word.starts_with('/') && device_of(copy) && device_of(copy) == device_of("/")) {
            throw Error(
                ErrorKind::unreachable,
                "copy_failed",
                "the copy command wrote to this machine's own disk; a remote destination needs a "
                "colon",
                fmt::format(
                    "correct backup.copy_command, and delete {}; {}",
                    printable(copy.string(), 300),
                    copy_retry_hint
                )
            );
        }
    }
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
    run_copy_command(work, options, archive.path());
    refuse_local_copy(options.command, archive.path());
    test_stop_at("backup.copied");
    store.mark_copied(archived);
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

void copy_pending(
    const Store& store, const Work& work, const CopyOptions& options, CopyResult& result
) {
    const FileDescriptor lock = lock_copies(store);
    const PublicKey key = key_for_copies(options);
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
            break;
        }
    }
    fleet::set_copy_error(session, result.failure ? result.failure->what() : "");
}

}  // namespace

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
