#include "agent/journal/file/new_file.hpp"

#include <cerrno>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::journal {

namespace {

std::pair<uid_t, gid_t> ids_of_user(const std::string& user) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): commands have one thread
    const auto* entry = ::getpwnam(user.c_str());
    if (entry == nullptr) {
        throw Error(
            ErrorKind::usage,
            "no_such_user",
            fmt::format("this machine has no user '{}'", printable(user)),
            "Name the user that runs the tap's program."
        );
    }
    return {entry->pw_uid, entry->pw_gid};
}

[[noreturn]] void throw_cannot_create(const std::filesystem::path& path) {
    throw Error(
        ErrorKind::storage,
        "cannot_create",
        fmt::format(
            "{} can't be created: {}", path.string(), std::generic_category().message(errno)
        ),
        "Check the path and the free space, and run the command again."
    );
}

}  // namespace

void check_new_file(const std::filesystem::path& file, const std::string& user) {
    const uid_t wanted = ids_of_user(user).first;
    const auto path = std::filesystem::absolute(file);
    const auto existing = file_exists(path) ? path : path.parent_path();

    struct stat status {};

    if (::stat(existing.c_str(), &status) == 0 && status.st_uid != wanted) {
        throw Error(
            ErrorKind::refused,
            "wrong_owner",
            fmt::format("{} belongs to {}", existing.string(), owner_names(existing).user),
            fmt::format(
                "Give that user instead, or a path in a directory of {} or in a new one.", user
            )
        );
    }
}

void create_new_file(const std::filesystem::path& file, const std::string& user) {
    check_new_file(file, user);
    const auto directory = std::filesystem::absolute(file).parent_path();
    if (!file_exists(directory)) {
        // After a kill, no directory of root's may be left under that name.
        const auto [uid, gid] = ids_of_user(user);
        const std::string made = directory.string() + ".tapline-new";
        std::error_code reported_below;
        std::filesystem::create_directories(directory.parent_path(), reported_below);
        ::rmdir(made.c_str());
        if (::mkdir(made.c_str(), 0750) != 0 || ::lchown(made.c_str(), uid, gid) != 0 ||
            ::rename(made.c_str(), directory.c_str()) != 0) {
            throw_cannot_create(directory);
        }
    }
    const AsOwner as_owner(directory);
    const FileDescriptor created(::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640)
    );
    if (!created && errno != EEXIST) {
        throw_cannot_create(file);
    }
}

}  // namespace tapline::journal
