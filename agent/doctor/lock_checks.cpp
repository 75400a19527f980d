// Whether the tap's program can write its pours, as far as locks tell.
#include <algorithm>
#include <chrono>
#include <thread>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/owner.hpp"

namespace tapline::doctor {

namespace {

/// A commit is over by then, on a slow card, too.
constexpr std::chrono::milliseconds between_lock_looks{700};

std::vector<FileLockSeen> locks_on(const Look& look, const std::string& file) {
    struct stat status {};

    return ::stat(file.c_str(), &status) == 0 ? look.locks(status) : std::vector<FileLockSeen>();
}

struct LockSnapshot {
    std::vector<FileLockSeen> journal;
    std::vector<FileLockSeen> shm;
};

LockSnapshot locks_of(const Look& look, const std::string& journal) {
    return {locks_on(look, journal), locks_on(look, journal::JournalPaths(journal).shm())};
}

/// The process that holds one now and did before.
std::optional<std::int64_t> lasting(
    const std::vector<FileLockSeen>& before,
    const std::vector<FileLockSeen>& now,
    journal::LockedBytes bytes,
    bool exclusive
) {
    for (const auto& lock : now) {
        const bool there = lock.first <= bytes.last && lock.last >= bytes.first;
        if (there && std::ranges::contains(before, lock) && lock.exclusive == exclusive) {
            return lock.pid;
        }
    }
    return std::nullopt;
}

Check evaluate_locks(const Look& look, const std::string& journal) {
    const auto before = locks_of(look, journal);
    if (lasting(before.journal, before.journal, journal::journal_lock_bytes, true) ||
        lasting(before.shm, before.shm, journal::write_lock_bytes, true) ||
        lasting(before.shm, before.shm, journal::read_mark_bytes, false)) {
        std::this_thread::sleep_for(between_lock_looks);
    }
    const auto now = locks_of(look, journal);
    if (const auto alone =
            lasting(before.journal, now.journal, journal::journal_lock_bytes, true)) {
        return {
            "tap_can_pour",
            Verdict::fail,
            look.process(*alone) + " holds an exclusive lock on the journal: nobody else can pour",
            std::string(journal::sole_user_advice),
            ""};
    }
    if (const auto writer = lasting(before.shm, now.shm, journal::write_lock_bytes, true)) {
        return {
            "tap_can_pour",
            Verdict::fail,
            look.process(*writer) + " has a write transaction open: nobody else can pour",
            std::string(journal::open_write_advice),
            ""};
    }
    const auto reader = lasting(before.shm, now.shm, journal::read_mark_bytes, false);
    const auto name = reader ? look.process(*reader) : std::string();
    if (name.empty() || name.find("tapline-agent") != std::string::npos) {
        return {"tap_can_pour", Verdict::ok, "no process blocks the tap", "", ""};
    }
    return {
        "tap_can_pour",
        Verdict::warn,
        name +
            " keeps a read transaction open; if that process then writes, SQLite says \"database "
            "is locked\" at once",
        fmt::format(
            "If that process is the tap's program, correct it: {}. Otherwise stop the process.",
            journal::read_then_write_advice
        ),
        ""};
}

}  // namespace

Group lock_group(const Look& look, const std::string& journal) {
    Group group;
    group.ids = {"tap_can_pour"};
    group.subject = journal;
    group.limit = std::chrono::seconds(3);
    group.needs = {"journal_file"};
    group.look = [look, journal](const Tell& tell) {
        tell(evaluate_locks(look, journal::real_journal_path(journal).string()));
    };
    return group;
}

}  // namespace tapline::doctor
