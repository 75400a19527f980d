#include <algorithm>
#include <chrono>
#include <thread>

#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/doctor/removed.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::doctor {

namespace {

/// Where the writer's own autocheckpoint should have copied it back (SQLite, wal.html 3.1).
constexpr std::int64_t wal_limit_pages = 1'000;
/// A poll of the agent or an INSERT is over by then; who is still there pins the file.
constexpr std::chrono::milliseconds between_looks{500};

std::vector<FileLockSeen> readers(const Look& look, const std::string& shm) {
    struct stat file {};

    if (::stat(shm.c_str(), &file) != 0) {
        return {};
    }
    auto found = look.locks(file);
    std::erase_if(found, [](const auto& lock) {
        return lock.last < journal::read_mark_bytes.first ||
               lock.first > journal::read_mark_bytes.last;
    });
    return found;
}

std::string lasting_readers(const Look& look, const std::string& shm) {
    const auto before = readers(look, shm);
    if (before.empty()) {
        return {};
    }
    std::this_thread::sleep_for(between_looks);
    std::vector<std::string> names;
    for (const auto& lock : readers(look, shm)) {
        if (std::ranges::contains(before, lock)) {
            const auto mark = lock.first - journal::read_mark_bytes.first;
            names.push_back(fmt::format("{}, read mark {}", look.process(lock.pid), mark));
        }
    }
    return joined(names, "; ");
}

void look_at_wal(const Look& look, const std::string& named, const Tell& tell) {
    const auto journal = journal::real_journal_path(named);
    const auto pages = journal::wal_position(journal::JournalPaths(journal).wal()).frames;
    const bool large = pages > wal_limit_pages;
    const auto names = lasting_readers(look, journal::JournalPaths(journal).shm());
    tell(warn_if(large, "wal_size", counted(pages, "page")));
    const bool pinned = large && !names.empty();
    tell(warn_if(pinned, "wal_pinned", names.empty() ? "by nobody" : names));
    std::vector<std::string> holders;
    for (const auto* end : {"", "-wal"}) {
        for (const auto pid : look.holders_of_another(journal.string() + end)) {
            holders.push_back(look.process(pid) + (*end == 0 ? "" : " (its -wal)"));
        }
    }
    tell(
        {"journal_swapped",
         holders.empty() ? Verdict::ok : Verdict::fail,
         holders.empty() ? "no"
                         : "another file of this name is held open by " + joined(holders, "; "),
         holders.empty() ? "" : swapped_advice(find_removed(look, journal)),
         ""}
    );
}

}  // namespace

Group wal_group(const Look& look, const std::string& journal) {
    Group group;
    group.ids = {"wal_size", "wal_pinned", "journal_swapped"};
    group.subject = journal;
    group.limit = std::chrono::seconds(3);
    // A journal that is missing because somebody removed it is the worst case of journal_swapped.
    // Only /proc is read here, since the card may hang.
    const auto file = std::filesystem::absolute(journal).lexically_normal();
    if (std::ranges::none_of(look.processes(), [&](std::int64_t pid) {
            return look.removed_file(pid, file).has_value();
        })) {
        group.needs = {"journal_file"};
    }
    group.look = [look, journal](const Tell& tell) { look_at_wal(look, journal, tell); };
    return group;
}

}  // namespace tapline::doctor
