// Finds the process that locks the agent or the tap's program out of an open journal.
//
// The kernel is queried through SQLite's own descriptors. Opening another one and closing it would
// drop the locks that this process holds, and /proc/locks reports a different device than stat on
// btrfs and overlayfs.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "agent/journal/file/file_key.hpp"

namespace tapline::journal {

inline constexpr std::string_view open_write_advice =
    "End the open transaction of that process (COMMIT or ROLLBACK in a forgotten sqlite3 shell or "
    "DB Browser), or the process itself.";
inline constexpr std::string_view sole_user_advice =
    "If that process is the tap's program, remove PRAGMA locking_mode=EXCLUSIVE from it and "
    "restart it. Otherwise end that process.";
inline constexpr std::string_view read_then_write_advice =
    "a program that reads before it writes must start with BEGIN IMMEDIATE and fetch all rows of "
    "each SELECT";

struct LockedBytes {
    std::int64_t first = 0;
    std::int64_t last = 0;
};

// Of the -shm (https://sqlite.org/walformat.html#wal_locks); every connection keeps the last one.
inline constexpr LockedBytes write_lock_bytes{120, 120};
inline constexpr LockedBytes read_mark_bytes{123, 127};
inline constexpr LockedBytes shm_lock_bytes{120, 128};
/// Of the journal itself: pending, reserved and shared (os_unix.c of SQLite, PENDING_BYTE).
inline constexpr LockedBytes journal_lock_bytes{0x40000000, 0x400001ff};

/// A process, by the number that this one knows it by; 0: it runs in another container.
using Pid = std::int64_t;

/// Who has a write transaction open. nullopt: nobody else, or the file isn't open here.
[[nodiscard]] std::optional<Pid> writer_of(const std::filesystem::path& journal);

/// Who keeps the whole file for itself: PRAGMA locking_mode=EXCLUSIVE, or another journal mode.
[[nodiscard]] std::optional<Pid> sole_user_of(const std::filesystem::path& journal);

/// Who has a read transaction open; of several the kernel names one.
[[nodiscard]] std::optional<Pid> reader_of(const std::filesystem::path& journal);

/// A bit for each read mark that another process holds, unless that process is writing.
[[nodiscard]] unsigned read_marks_of(const std::filesystem::path& journal);

/// Who has the journal open with a -wal or -shm other than those beside it, or has those open with
/// a journal that was replaced. Locks also show the processes that a sandbox hides. A process that
/// is just opening the journal looks the same for a moment. nullopt also if this process has it
/// open; no other thread may open it during the call.
[[nodiscard]] std::optional<Pid> user_with_other_companions(const std::filesystem::path& journal);

/// Another process that has this -shm open, or with journal_lock_bytes, this journal.
[[nodiscard]] std::optional<Pid> other_user_of(
    const FileKey& file, LockedBytes bytes = shm_lock_bytes
);

/// A descriptor that this process has of the file, or -1. Never close it.
[[nodiscard]] int own_descriptor(const FileKey& file);

/// "process 812 (/usr/bin/python3 /opt/tap/main.py)": the program, without its options, for a
/// password may be among them. `command` is its /proc/PID/cmdline.
[[nodiscard]] std::string describe_process(Pid pid, const std::string& command);
[[nodiscard]] std::string describe_process(Pid pid);

}  // namespace tapline::journal
