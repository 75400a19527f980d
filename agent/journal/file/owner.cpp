#include "agent/journal/file/owner.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <system_error>

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

struct Owner {
    uid_t user = 0;
    gid_t group = 0;
};

std::optional<Owner> owner_of(const std::filesystem::path& path) {
    struct stat status {};

    if (::stat(path.c_str(), &status) != 0) {
        return std::nullopt;
    }
    return Owner{status.st_uid, status.st_gid};
}

/// Right after a failed owner_of, whose errno it reports.
Error owner_unknown(const std::filesystem::path& file) {
    return {
        ErrorKind::usage,
        "no_such_directory",
        fmt::format("{}: {}", file.string(), std::strerror(errno)),
        "Check the path."};
}

std::string user_name(uid_t user) {
    const auto* entry =
        ::getpwuid(user);  // NOLINT(concurrency-mt-unsafe): programs start with one thread
    return entry == nullptr ? fmt::format("#{}", user) : std::string(entry->pw_name);
}

void check_step(int result, const char* step, uid_t user) {
    if (result != 0) {
        throw Error(
            ErrorKind::refused,
            "wrong_owner",
            fmt::format(
                "cannot become user {}: {}: {}", user_name(user), step, std::strerror(errno)
            ),
            fmt::format("Run it as that user: sudo -u '{}' tapline-agent …", user_name(user))
        );
    }
}

/// The file's own group, so that -wal and -shm carry it too; but root's group stays behind.
gid_t group_of(const Owner& owner, gid_t primary) {
    return owner.group == 0 ? primary : owner.group;
}

/// Returns the group to go with them.
gid_t take_groups(const Owner& owner) {
    const auto* entry = ::getpwuid(owner.user);  // NOLINT(concurrency-mt-unsafe): see user_name
    const gid_t primary = entry == nullptr ? owner.group : entry->pw_gid;
    if (entry != nullptr) {
        check_step(::initgroups(entry->pw_name, primary), "initgroups", owner.user);
    } else {
        check_step(::setgroups(0, nullptr), "setgroups", owner.user);
    }
    return group_of(owner, primary);
}

void turn_into(const Owner& owner) {
    const gid_t group = take_groups(owner);
    check_step(::setresgid(group, group, group), "setresgid", owner.user);
    check_step(::setresuid(owner.user, owner.user, owner.user), "setresuid", owner.user);
}

[[noreturn]] void refuse(const std::filesystem::path& file, uid_t owner) {
    const auto directory = owner_of(file.parent_path());
    const bool is_stray = owner == 0 && directory && directory->user != 0;
    throw Error(
        ErrorKind::refused,
        "wrong_owner",
        fmt::format(
            "{} belongs to user {}, but this command runs as {}",
            file.string(),
            user_name(owner),
            user_name(::geteuid())
        ),
        is_stray
            ? "The tap's program can't open it either. Give the file back to its directory's "
              "owner: " +
                  give_back_to_directory(file)
            : fmt::format(
                  "Run it as the owner: sudo -u '{}' tapline-agent …. If the journal has a new "
                  "owner, give it the service too: sudo tapline-agent journal handover {}",
                  user_name(owner),
                  in_shell_quotes(file.string())
              )
    );
}

void check_companions(const std::filesystem::path& file, uid_t owner) {
    std::vector<std::string> strange;
    std::string user;
    for (const auto* suffix : {"-wal", "-shm", "-journal"}) {
        const auto companion = file.string() + suffix;
        const auto found = owner_of(companion);
        if (found && found->user != owner) {
            user = strange.empty() ? user_name(found->user) : user;
            strange.push_back(companion);
        }
    }
    // A former owner's lock is in the way only if the new one can't open it.
    const auto lock = JournalPaths(file).lock();
    std::error_code missing;
    const auto mode = std::filesystem::status(lock, missing).permissions();
    if (const auto found = owner_of(lock);
        found && found->user != owner && owner != 0 &&
        (mode & std::filesystem::perms::group_write) == std::filesystem::perms::none) {
        user = strange.empty() ? user_name(found->user) : user;
        strange.push_back(lock);
    }
    if (strange.empty()) {
        return;
    }
    throw Error(
        ErrorKind::refused,
        "wrong_owner",
        fmt::format(
            "{} {} to user {}, but the journal belongs to {}: somebody opened it as the wrong user",
            joined(strange, " and "),
            strange.size() == 1 ? "belongs" : "belong",
            user,
            user_name(owner)
        ),
        "Correct the ownership: " + give_back_command(file.string(), owner, strange)
    );
}

}  // namespace

std::string give_back_to_directory(const std::filesystem::path& file) {
    std::string words;
    for (const auto* suffix : {"", "-wal", "-shm", ".tapline.lock"}) {
        const auto name = file.string() + suffix;
        words += owner_of(name) ? " " + in_shell_quotes(name) : std::string();
    }
    return fmt::format(
        "sudo chown --reference={}{}", in_shell_quotes(file.parent_path().string()), words
    );
}

std::string give_back_command(
    const std::string& journal, uid_t owner, const std::vector<std::string>& companions
) {
    std::vector<std::string> words;
    for (const auto& companion : companions) {
        words.push_back(in_shell_quotes(companion));
    }
    const auto file = in_shell_quotes(journal);
    return owner == 0 ? fmt::format("sudo chown --reference={} {}", words.front(), file)
                      : fmt::format("sudo chown --reference={} {}", file, joined(words, " "));
}

std::filesystem::path real_journal_path(const std::filesystem::path& file) {
    std::error_code error;
    auto real = std::filesystem::weakly_canonical(std::filesystem::absolute(file), error);
    const bool is_there = !error && std::filesystem::is_directory(real.parent_path(), error);
    if (error == std::errc::permission_denied) {
        throw Error(
            ErrorKind::refused,
            "no_access",
            fmt::format(
                "{}: this user has no permission to enter the directory",
                file.parent_path().string()
            ),
            "Run it as the journal's owner, or as root (sudo), which switches to that owner. If "
            "you ran it as root, the owner can't enter that directory: see ls -ld, and chown or "
            "chmod it."
        );
    }
    if (error && error != std::errc::no_such_file_or_directory &&
        error != std::errc::not_a_directory) {
        throw disk_error({"", file, error});
    }
    if (!is_there) {
        throw Error(
            ErrorKind::usage,
            "no_such_directory",
            fmt::format("{}: there is no such directory", file.parent_path().string()),
            "Check the path; the journal's directory is made by the tap's program, not by tapline."
        );
    }
    if (std::filesystem::exists(real, error) && !std::filesystem::is_regular_file(real, error)) {
        throw Error(
            ErrorKind::usage,
            "not_a_file",
            fmt::format("{} isn't a file", real.string()),
            "Name the journal itself, e.g. local_journal.db."
        );
    }
    return real;
}

void become_owner(const std::filesystem::path& file) {
    auto owner = owner_of(file);
    if (!owner) {
        owner = owner_of(file.parent_path());
    }
    if (!owner) {
        throw owner_unknown(file);
    }
    check_companions(file, owner->user);
    if (::geteuid() == owner->user) {
        return;
    }
    if (::geteuid() != 0) {
        refuse(file, owner->user);
    }
    turn_into(*owner);
    // A file of the tap's user below /root: its owner can't enter there, and this has the words.
    static_cast<void>(real_journal_path(file));
}

AsOwner::AsOwner(const std::filesystem::path& file) {
    const auto owner = owner_of(file);
    if (!owner || owner->user == 0 || ::geteuid() != 0) {
        return;
    }
    groups_.resize(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0)));
    const int count = ::getgroups(static_cast<int>(groups_.size()), groups_.data());
    groups_.resize(static_cast<std::size_t>(std::max(count, 0)));
    check_step(::setegid(take_groups(*owner)), "setegid", owner->user);
    check_step(::seteuid(owner->user), "seteuid", owner->user);
    back_ = true;
}

/// Each step back is one that root, who is still there as the real user, may always take.
AsOwner::~AsOwner() {
    if (back_ && (::seteuid(0) != 0 || ::setegid(::getgid()) != 0 ||
                  ::setgroups(groups_.size(), groups_.data()) != 0)) {
        std::abort();
    }
}

bool has_same_owner(const std::filesystem::path& file, const std::vector<std::string>& others) {
    const auto owner = owner_of(file);
    return owner && !others.empty() && std::ranges::all_of(others, [&](const std::string& other) {
               const auto found = owner_of(other);
               return found && found->user == owner->user;
           });
}

OwnerNames owner_names(const std::filesystem::path& file) {
    const auto owner = owner_of(file);
    if (!owner) {
        throw owner_unknown(file);
    }
    const auto* user = ::getpwuid(owner->user);  // NOLINT(concurrency-mt-unsafe): see user_name
    OwnerNames names;
    names.user = user == nullptr ? fmt::format("{}", owner->user) : std::string(user->pw_name);
    const gid_t group = group_of(*owner, user == nullptr ? owner->group : user->pw_gid);
    const auto* entry = ::getgrgid(group);  // NOLINT(concurrency-mt-unsafe): see user_name
    names.group = entry == nullptr ? fmt::format("{}", group) : std::string(entry->gr_name);
    return names;
}

}  // namespace tapline::journal
