#include "agent/journal/file/opened_files.hpp"

#include <algorithm>
#include <cstdlib>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/proc.hpp"
#include "agent/journal/file/split_file_detector.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

/// For pours of a -wal that somebody removed; the tap is closed meanwhile.
constexpr std::chrono::seconds time_to_send{5};

std::optional<FileKey> companion_of(const Database& database, const char* suffix) {
    return key_of(database.file().string() + suffix);
}

/// SQLite removes both files a moment before it closes them.
constexpr std::chrono::milliseconds time_to_close{500};
/// It also locks the journal a moment before it opens the other two.
constexpr int looks_at_opener = 40;
constexpr std::chrono::milliseconds between_looks_at_opener{25};

/// The process's descriptor of the removed -wal, or else of the removed -shm; empty: it has
/// neither, or not this journal.
std::filesystem::path removed_companion(
    const std::filesystem::path& process, const std::string& journal
) {
    std::filesystem::path found;
    bool has_journal = false;
    for (const auto& [descriptor, target] : list_descriptors(process)) {
        has_journal = has_journal || target == journal;
        if (target == journal + "-wal (deleted)" ||
            (found.empty() && target == journal + "-shm (deleted)")) {
            found = descriptor;
        }
        if (target == JournalPaths(journal).lock()) {
            return {};  // an agent saves its pours and reopens the journal by itself
        }
    }
    return has_journal ? found : std::filesystem::path();
}

bool has_removed_shm(const std::filesystem::path& process, const std::string& journal) {
    return std::ranges::count(
               list_descriptors(process), journal + "-shm (deleted)", &Descriptor::target
           ) > 0;
}

/// A program that is the last to close a journal checkpoints what it knows and deletes the -wal.
std::string how_to_end(Pid pid, bool others_wrote) {
    if (!others_wrote) {
        return "restart that program";
    }
    return fmt::format(
        "end that program with `sudo kill -KILL {}` while nobody pours, because a normal exit can "
        "discard the pours that other programs have written since. End any other sqlite3 shell on "
        "this journal in the same way, and start the tap's program if it was among them",
        pid
    );
}

std::string how_to_save(const std::string& journal, const std::filesystem::path& wal) {
    return fmt::format(
        "Save its newest pours while nobody pours: `sudo test ! -e {1} && sudo cp -p {0} {1} && "
        "sudo cp -p {2} {3} || echo NOT saved: move any earlier .saved files away`. ",
        in_shell_quotes(journal),
        in_shell_quotes(journal + ".saved"),
        wal.string(),
        in_shell_quotes(journal + ".saved-wal")
    );
}

void refuse_users_of_removed(const std::filesystem::path& journal, bool also_superseded) {
    std::error_code gone;
    const std::string real = std::filesystem::weakly_canonical(journal, gone).string();
    for (const Pid pid : list_processes()) {
        const std::filesystem::path process = fmt::format("/proc/{}", pid);
        if (removed_companion(process, real).empty()) {
            continue;
        }
        const bool superseded = has_frames(real) && !has_removed_shm(process, real);
        if (superseded && !also_superseded) {
            continue;
        }
        std::this_thread::sleep_for(time_to_close);
        const auto descriptor = removed_companion(process, real);
        if (descriptor.empty()) {
            continue;
        }
        const bool wal = std::filesystem::read_symlink(descriptor, gone) == real + "-wal (deleted)";
        const bool others_wrote =
            wal ? has_frames(real) : key_of(JournalPaths(real).shm()).has_value();
        throw Error(
            ErrorKind::refused,
            "companion_removed",
            fmt::format(
                "{}: its {} was removed while {} has it open",
                real,
                wal ? "-wal" : "-shm",
                describe_process(pid)
            ),
            fmt::format(
                "{} {}. Then run `status` again.",
                wal && !superseded ? how_to_save(real, descriptor) + "Next," : "First",
                how_to_end(pid, others_wrote)
            )
        );
    }
}

}  // namespace

void refuse_removed_companions(const std::filesystem::path& journal) {
    refuse_users_of_removed(journal, true);
}

void refuse_removed_companions_in_use(const std::filesystem::path& journal) {
    refuse_users_of_removed(journal, false);
}

std::unique_lock<std::mutex> clear_to_open(const std::filesystem::path& journal) {
    static std::mutex opening;
    std::optional<Pid> user;
    for (int look = 0; look < looks_at_opener; ++look) {
        std::unique_lock lock(opening);
        user = user_with_other_companions(journal);
        if (!user || is_read_only(journal.parent_path())) {
            return lock;
        }
        lock.unlock();
        std::this_thread::sleep_for(between_looks_at_opener);
    }
    // These two say more, where /proc shows the process.
    refuse_removed_companions(journal);
    refuse_mounted_alone(journal);
    throw Error(
        ErrorKind::refused,
        "companion_removed",
        fmt::format(
            "{}: the journal, its -wal or its -shm was removed or replaced while {} has it open",
            journal.string(),
            describe_process(*user)
        ),
        "Run `sudo tapline-agent status`, which says whether pours must be saved first. Then "
        "restart that program. This error also appears when a program copies its open journal as a "
        "file. Such a program must use VACUUM INTO instead."
    );
}

OpenedFiles::OpenedFiles(Database& database, std::optional<FileKey> main)
    : database_(database),
      main_(main),
      wal_(companion_of(database, "-wal")),
      shm_(companion_of(database, "-shm")),
      had_header_(database.has_header()) {
    static_cast<void>(database.split());  // the first call notes the files
}

bool OpenedFiles::has_its_name() const {
    return key_of(database_.file()) == main_;
}

bool OpenedFiles::lost_journal() {
    return !has_its_name() || (had_header_ && !database_.has_header());
}

bool OpenedFiles::is_left_behind_by(const std::filesystem::path& name) const {
    const auto named = key_of(name);
    return named && main_ && named != main_ && !other_user_of(*main_, journal_lock_bytes);
}

bool OpenedFiles::lost_wal() const {
    return wal_ && companion_of(database_, "-wal") != wal_;
}

bool OpenedFiles::lost_all_names() const {
    return !has_its_name() && lost_wal() && companion_of(database_, "-shm") != shm_;
}

bool OpenedFiles::is_displaced() const {
    return !has_its_name() || lost_wal();
}

bool OpenedFiles::others_need_checkpoint() const {
    return lost_wal() && has_its_name() && (told_ || companion_of(database_, "-shm") == shm_);
}

void OpenedFiles::withdraw_unused_shm() {
    if (shm_ && !key_of(database_.file()) && companion_of(database_, "-shm") == shm_ &&
        !other_user_of(*shm_)) {
        withdraw_shm(database_.file());
    }
}

bool OpenedFiles::is_still_used() const {
    const auto now = key_of(database_.file());
    if (main_ && now != main_ && other_user_of(*main_, journal_lock_bytes)) {
        return true;
    }
    // Where the new file got our -shm, those who have that open may be using the new file.
    const bool ours_is_gone = !now || (now != main_ && companion_of(database_, "-shm") != shm_);
    return ours_is_gone && shm_ && other_user_of(*shm_);
}

void OpenedFiles::copy_bytes(const std::filesystem::path& copy) const {
    for (const auto& [file, suffix] : {std::pair(main_, ""), std::pair(wal_, "-wal")}) {
        try {
            std::filesystem::copy_file(
                fmt::format("/proc/self/fd/{}", file ? own_descriptor(*file) : -1),
                copy.string() + suffix,
                std::filesystem::copy_options::overwrite_existing
            );
        } catch (const std::filesystem::filesystem_error& failure) {
            throw disk_error(failure);
        }
    }
}

void OpenedFiles::tell(const char* what, Pid user) {
    if (!std::exchange(told_, true)) {
        spdlog::error(
            "{}: its {} was removed while {} has it open. Run `sudo tapline-agent status`, then "
            "restart that program. Until then no other program may open the journal, and the agent "
            "reads from the old files.",
            database_.file().string(),
            what,
            describe_process(user)
        );
    }
    if (database_.split() != FileSplit::none && !std::exchange(split_reported_, true)) {
        spdlog::error(
            "{}: another program has made a new {} while {} still uses the old one. New pours "
            "wait until that process has ended. Don't stop the agent; run `sudo tapline-agent "
            "status`.",
            database_.file().string(),
            what,
            describe_process(user)
        );
    }
}

bool OpenedFiles::should_leave(bool all_sent) {
    const bool lost_shm = companion_of(database_, "-shm") != shm_;
    if (!lost_wal() && !lost_shm) {
        return false;
    }
    // Our lock on the journal also keeps that program from checkpointing when it closes.
    if (const auto user = shm_ ? other_user_of(*shm_) : std::nullopt) {
        tell(lost_wal() ? "-wal" : "-shm", *user);
        return false;
    }
    if (!lost_wal()) {
        // The new -shm doesn't count what the old one's user wrote after it was made.
        if (told_ && database_.split() == FileSplit::blocks_writes) {
            invalidate_shm(database_.file());
        }
        return true;
    }
    const auto now = std::chrono::steady_clock::now();
    wal_lost_at_ = wal_lost_at_.value_or(now);
    return all_sent || now - *wal_lost_at_ > time_to_send;
}

}  // namespace tapline::journal
