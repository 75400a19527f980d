#include "agent/journal/file/damaged_files.hpp"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <string>
#include <system_error>
#include <thread>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/error.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

constexpr const char* waiting_mark = "waiting";
constexpr const char* done_mark = "replaced";
constexpr const char* postponed_mark = "put-off";
constexpr const char* main_name = "journal.db";
constexpr const char* wal_name = "journal.db-wal";
constexpr std::chrono::hours put_off_for{24};
constexpr std::size_t most_frames = 3;
constexpr std::uintmax_t marks_take = 64U << 10U;

bool is_there(const fs::path& file) {
    std::error_code hidden;
    return fs::exists(file, hidden);
}

/// The mark before it gets the new name: a full card may have no room for another file.
void mark(const fs::path& directory, const char* state) {
    std::error_code none;
    for (const char* before : {waiting_mark, postponed_mark}) {
        fs::rename(directory / before, directory / state, none);
    }
    if (!std::ofstream(directory / state, std::ios::app)) {
        throw Error(
            ErrorKind::storage,
            "io_error",
            fmt::format("{} can't be written", directory.string()),
            "Use chown to give that directory to the journal's owner (see ls -l), or move it "
            "elsewhere."
        );
    }
    fs::last_write_time(directory / state, fs::file_time_type::clock::now(), none);
    sync_file(directory);
}

/// std::filesystem calls a full disk an input/output error.
void check_free_space_for(const fs::path& wal) {
    const auto free_bytes = fs::space(wal.parent_path()).available;
    const auto needed = fs::file_size(wal) + marks_take;
    if (free_bytes < needed) {
        throw Error(
            ErrorKind::storage_full,
            "disk_full",
            fmt::format(
                "{}: {} bytes are free, but {} are needed to save a copy of this file's damaged "
                "frames",
                wal.string(),
                free_bytes,
                needed
            ),
            "Make room now (df, du -xh): the tap's next pour may overwrite the pours in those "
            "frames."
        );
    }
}

bool same_bytes(const fs::path& left, const fs::path& right) {
    std::error_code none;
    if (fs::file_size(left, none) != fs::file_size(right, none) || none) {
        return false;
    }
    std::ifstream one(left, std::ios::binary);
    std::ifstream other(right, std::ios::binary);
    using Bytes = std::istreambuf_iterator<char>;
    return std::equal(Bytes(one), Bytes(), Bytes(other), Bytes());
}

bool is_postponed(const fs::path& directory) {
    std::error_code none;
    const auto since = fs::last_write_time(directory / postponed_mark, none);
    const auto now = fs::file_time_type::clock::now();
    // A Pi without a clock may have written it in the future.
    return !none && since <= now && now - since < put_off_for;
}

constexpr int looks_at_wal = 3;
constexpr std::chrono::milliseconds pause_between_looks{50};

}  // namespace

fs::path damaged_name(const fs::path& journal) {
    const auto base = JournalPaths(journal).damaged_prefix() + utc_stamp();
    fs::path name = base;
    for (int number = 2; is_there(name); ++number) {
        name = fmt::format("{}-{}", base, number);
    }
    return name;
}

std::vector<fs::path> damaged_directories(const fs::path& journal) {
    const auto prefix = JournalPaths(journal.filename()).damaged_prefix();
    std::vector<fs::path> found;
    std::error_code unreadable;
    for (const auto& entry : fs::directory_iterator(journal.parent_path(), unreadable)) {
        if (entry.path().filename().string().starts_with(prefix)) {
            found.push_back(entry.path());
        }
    }
    std::sort(found.begin(), found.end());
    return found;
}

std::optional<fs::path> save_broken_frames(const fs::path& journal) {
    const fs::path wal = JournalPaths(journal).wal();
    if (!has_broken_frames(wal)) {
        return std::nullopt;
    }
    for (const auto& directory : waiting_directories(journal, Waiting::all)) {
        if (same_bytes(directory / wal_name, wal)) {
            return has_frames_only(directory) ? std::optional(directory) : std::nullopt;
        }
    }
    try {
        check_free_space_for(wal);
        CopyDirectory copy(journal);
        fs::copy_file(wal, copy.path() / wal_name);
        sync_file(copy.path() / wal_name);
        mark_waiting(copy.path());
        auto name = damaged_name(journal);
        fs::rename(copy.path(), name);
        copy.keep_as(name);
        sync_file(journal.parent_path());
        return name;
    } catch (const fs::filesystem_error& failure) {
        throw disk_error(failure);
    }
}

void mark_waiting(const fs::path& directory) {
    mark(directory, waiting_mark);
}

void mark_done(const fs::path& directory) {
    mark(directory, done_mark);
}

bool is_done(const fs::path& directory) {
    return is_there(directory / done_mark);
}

void postpone(const fs::path& directory) {
    mark(directory, postponed_mark);
}

bool has_frames_only(const fs::path& directory) {
    return is_there(directory / wal_name) && !is_there(directory / main_name);
}

void remove_damaged(const fs::path& journal, const fs::path& directory) {
    // As a copy that a killed run left: those are removed by a later one.
    const fs::path aside = JournalPaths(journal).copy_prefix() + directory.filename().string();
    std::error_code failed;
    fs::rename(directory, aside, failed);
    fs::remove_all(failed ? directory : aside, failed);
}

void remove_old_frames(const fs::path& journal) {
    auto done = damaged_directories(journal);
    std::erase_if(done, [](const fs::path& directory) {
        return !is_done(directory) || !has_frames_only(directory);
    });
    for (std::size_t i = 0; i + most_frames < done.size(); ++i) {
        remove_damaged(journal, done[i]);
    }
}

std::vector<fs::path> waiting_directories(const fs::path& journal, Waiting which) {
    auto found = damaged_directories(journal);
    std::erase_if(found, [which](const fs::path& directory) {
        const bool marked =
            is_there(directory / waiting_mark) || is_there(directory / postponed_mark);
        if (!marked || is_done(directory) || !is_there(directory / wal_name)) {
            return true;
        }
        return which == Waiting::due &&
               (is_postponed(directory) ||
                ::faccessat(AT_FDCWD, directory.c_str(), W_OK | X_OK, AT_EACCESS) != 0);
    });
    return found;
}

const std::filesystem::path& after_last_stop(const std::filesystem::path& file, FileLock& lock) {
    if (const auto waiting = waiting_directories(file, Waiting::due); !waiting.empty()) {
        throw Error(
            ErrorKind::storage_corrupt,
            "damaged",
            fmt::format(
                "{}: some of its pours wait in {}", file.string(), waiting.front().string()
            ),
            fmt::format("Run `tapline-agent journal salvage {}`.", in_shell_quotes(file.string()))
        );
    }
    if (!lock.left_behind() && !lock.wal_moved()) {
        return file;
    }
    const std::filesystem::path wal = JournalPaths(file).wal();
    for (int look = 1; has_broken_frames(wal); ++look) {
        // Read while the tap's program begins the -wal anew, it looks broken too.
        if (look == looks_at_wal) {
            lock.keep_mark();
            throw Error(
                ErrorKind::storage_corrupt,
                "damaged",
                fmt::format("{}: frames of its -wal have wrong checksums", file.string()),
                fmt::format(
                    "Run `tapline-agent journal salvage {}`.", in_shell_quotes(file.string())
                )
            );
        }
        std::this_thread::sleep_for(pause_between_looks);
    }
    return file;
}

}  // namespace tapline::journal
