#include <sys/stat.h>
#include <sys/statvfs.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/journal/file/modes.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/owner.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

constexpr std::uint64_t mib_of_card = std::uint64_t{1024} * 1024;
constexpr std::uint64_t warn_below_bytes = 256 * mib_of_card;
constexpr std::uint64_t fail_below_bytes = 16 * mib_of_card;
constexpr std::chrono::seconds statfs_answer_limit{3};

void check_space(const std::filesystem::path& journal, const Tell& tell) {
    struct statvfs system {};

    if (::statvfs(journal.parent_path().c_str(), &system) != 0) {
        tell({"disk_space", Verdict::unknown, "the free space can't be queried", "", ""});
        return;
    }
    const std::uint64_t free = std::uint64_t{system.f_bavail} * system.f_frsize;
    const bool read_only = journal::is_read_only(journal.parent_path());
    const auto low = free < fail_below_bytes ? Verdict::fail : Verdict::warn;
    tell(
        {"disk_space",
         free < warn_below_bytes ? low : Verdict::ok,
         fmt::format("{} MiB free", free / mib_of_card),
         free < warn_below_bytes ? problem_remedy("disk_space") : "",
         ""}
    );
    const bool none = system.f_files > 0 && system.f_favail == 0;
    tell(fail_if(none, "disk_inodes", fmt::format("room for {} more files", system.f_favail)));
    tell(fail_if(
        read_only, "mount_read_only", read_only ? "the journal's disk is read-only" : "writable"
    ));
    const bool in_memory = journal::is_in_memory(journal.parent_path());
    tell(fail_if(
        in_memory,
        "journal_in_memory",
        in_memory ? "the journal is in memory, so a reboot erases its pours" : "on a disk",
        journal::out_of_memory_advice
    ));
}

/// SQLite keeps the -wal there, and makes it anew. Which groups the owner is in isn't known.
bool may_write_there(const struct stat& file, const struct stat& directory) {
    constexpr mode_t owners = S_IWUSR | S_IXUSR;
    constexpr mode_t groups = S_IWGRP | S_IXGRP;
    constexpr mode_t others = S_IWOTH | S_IXOTH;
    const auto has = [&](mode_t bits) { return (directory.st_mode & bits) == bits; };
    return directory.st_uid == file.st_uid ? has(owners) : has(groups) || has(others);
}

/// The service has no capabilities, so as root it can't enter another user's private directory.
std::optional<std::filesystem::path> directory_closed_to_root(const std::filesystem::path& journal
) {
    for (auto place = journal.parent_path(); place.has_relative_path();
         place = place.parent_path()) {
        struct stat directory {};

        if (::stat(place.c_str(), &directory) == 0 && directory.st_uid != 0 &&
            (directory.st_mode & (directory.st_gid == 0 ? S_IXGRP : S_IXOTH)) == 0) {
            return place;
        }
    }
    return std::nullopt;
}

/// What keeps the tap's program, or the service, from the journal; "" when nothing does.
std::string how_to_open(const std::filesystem::path& journal, const struct stat& file) {
    struct stat directory {};

    const bool seen = ::stat(journal.parent_path().c_str(), &directory) == 0;
    if (const auto how = journal::unprotect_command(journal); !how.empty()) {
        return "The journal or its SQLite side files are read-only for their owner: " + how;
    }
    if (file.st_uid == 0 && seen && directory.st_uid != 0) {
        return "The journal belongs to root, but its directory doesn't, and the service can't "
               "write "
               "there. If the tap's program runs as root, move the file to a directory of root's. "
               "Otherwise that program can't open it: " +
               journal::give_back_to_directory(journal);
    }
    if (const auto closed = file.st_uid == 0 ? directory_closed_to_root(journal) : std::nullopt) {
        return fmt::format(
            "The service runs without root's privileges and can't enter a directory above the "
            "journal: sudo chmod go+x {}",
            in_shell_quotes(closed->string())
        );
    }
    if (seen && !may_write_there(file, directory)) {
        const auto place = in_shell_quotes(journal.parent_path().string());
        const auto how = directory.st_uid == file.st_uid
                             ? fmt::format("sudo chmod u+wx {}", place)
                             : fmt::format("sudo chown {} {}", file.st_uid, place);
        return fmt::format(
            "The journal's owner can't write to the journal's directory, where SQLite keeps the "
            "-wal: {}",
            how
        );
    }
    return "";
}

void look_at_storage(const std::string& named, const Tell& tell) {
    const auto journal = journal::real_journal_path(named);
    check_space(journal, tell);

    struct stat file {};

    const bool there = ::stat(journal.c_str(), &file) == 0;
    const auto mend =
        there ? how_to_open(journal, file)
              : "Check the path in agent.toml; is the card of this tap in the machine? If the file "
                "was removed, `tapline-agent status` says how to get it back.";
    tell(
        {"journal_file",
         mend.empty() ? Verdict::ok : Verdict::fail,
         there
             ? fmt::format(
                   "{} bytes, owner {}, mode {:o}", file.st_size, file.st_uid, file.st_mode & 07777U
               )
             : "missing",
         mend,
         ""}
    );
    if (!there) {
        return;
    }
    const bool linked = file.st_nlink > 1;
    tell(fail_if(
        linked,
        "journal_hard_links",
        counted(file.st_nlink, "name"),
        problem_remedy("journal_hard_links", journal.string())
    ));
    const auto mounted = journal::find_mounted_alone(journal);
    tell(
        {"journal_mounted_alone",
         mounted ? Verdict::fail : Verdict::ok,
         mounted ? journal::describe(*mounted) : "the journal is mounted with its directory",
         mounted ? journal::mount_directory_advice(journal, *mounted) : "",
         ""}
    );
    std::vector<std::string> strangers;
    for (const auto* suffix : {"-wal", "-shm", "-journal"}) {
        struct stat companion {};

        const auto path = journal.string() + suffix;
        if (::stat(path.c_str(), &companion) == 0 && companion.st_uid != file.st_uid) {
            strangers.push_back(path);
        }
    }
    tell(
        {"companion_owner",
         strangers.empty() ? Verdict::ok : Verdict::fail,
         strangers.empty() ? "same owner as the journal"
                           : fmt::format("owned by another user: {}", joined(strangers, " ")),
         strangers.empty() ? ""
                           : journal::give_back_command(journal.string(), file.st_uid, strangers),
         ""}
    );
}

}  // namespace

Group storage_group(const std::string& journal) {
    Group group;
    group.ids = {
        "journal_file",
        "disk_space",
        "disk_inodes",
        "mount_read_only",
        "journal_in_memory",
        "journal_hard_links",
        "journal_mounted_alone",
        "companion_owner"};
    group.subject = journal;
    group.limit = statfs_answer_limit;
    group.late = Verdict::fail;
    group.late_advice =
        "The card doesn't answer: see dmesg. Don't pull the plug until the card's activity light "
        "is off; then copy the journal with its -wal to a safe place.";
    group.look = [journal](const Tell& tell) { look_at_storage(journal, tell); };
    return group;
}

}  // namespace tapline::doctor
