#include "agent/journal/file/modes.hpp"

#include <array>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

constexpr mode_t owners = S_IRUSR | S_IWUSR;
constexpr std::array<const char*, 4> companions{"-wal", "-shm", "-journal", ".tapline.lock"};

bool is_protected(const std::string& path, struct stat& status) {
    return ::stat(path.c_str(), &status) == 0 && (status.st_mode & owners) != owners;
}

}  // namespace

std::string unprotect_command(const std::filesystem::path& journal) {
    struct stat status {};

    std::string names;
    const auto add = [&](const std::string& path) {
        names += is_protected(path, status) ? " " + in_shell_quotes(path) : std::string();
    };
    add(journal.string());
    for (const auto* suffix : companions) {
        add(journal.string() + suffix);
    }
    return names.empty() ? "" : "sudo chmod u+rw" + names;
}

void refuse_write_protected(const std::filesystem::path& journal) {
    struct stat status {};

    if (::geteuid() == 0) {
        return;
    }
    if (is_protected(journal.string(), status)) {
        throw Error(
            ErrorKind::refused,
            "write_protected",
            fmt::format(
                "{}: its mode {:o} gives its owner no write permission",
                journal.string(),
                status.st_mode & 07777U
            ),
            unprotect_command(journal)
        );
    }
    for (const auto* suffix : companions) {
        const auto path = journal.string() + suffix;
        if (is_protected(path, status) && status.st_uid == ::geteuid()) {
            // Whoever opens it next says what is wrong where this fails.
            [[maybe_unused]] const int done =
                ::chmod(path.c_str(), (status.st_mode & 07777U) | owners);
        }
    }
}

}  // namespace tapline::journal
