#include "central/schema/revision/lineages/revision_file.hpp"

#include <cerrno>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/scoped_path.hpp"

namespace tapline::revision {

namespace {

namespace fs = std::filesystem;

[[noreturn]] void fail_write(const fs::path& path, int error) {
    const bool full = error == ENOSPC || error == EDQUOT;
    throw Error(
        full ? ErrorKind::storage_full : ErrorKind::storage,
        "file_write",
        fmt::format(
            "{} can't be written: {}", path.string(), std::generic_category().message(error)
        ),
        "check the directory, its permissions and the space left; nothing was left behind"
    );
}

/// False: target exists. File systems without RENAME_NOREPLACE take a hard link, which doesn't
/// replace either.
bool rename_new(const fs::path& from, const fs::path& to) {
    if (renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) {
        return true;
    }
    if (errno == EINVAL && link(from.c_str(), to.c_str()) == 0) {
        return true;
    }
    if (errno == EEXIST) {
        return false;
    }
    fail_write(to, errno);
}

}  // namespace

void write_new_file(const fs::path& directory, const std::string& name, std::string_view bytes) {
    const fs::path path = directory / name;
    const fs::path hidden = directory / fmt::format(".{}.{}.tmp", name, getpid());
    FileDescriptor file(open(hidden.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
    if (!file) {
        fail_write(hidden, errno);
    }
    const ScopedPath temporary(hidden);
    if (!write_all(file.get(), bytes) || fsync(file.get()) != 0 || close(file.release()) != 0) {
        fail_write(hidden, errno);
    }
    if (!rename_new(hidden, path)) {
        throw Error(
            ErrorKind::usage,
            "file_exists",
            fmt::format("{} already exists and wasn't changed", path.string()),
            "choose another id or message, or remove that file first"
        );
    }
    if (!sync_path(directory)) {
        fail_write(directory, errno);
    }
}

std::string read_input(const std::string& path, std::size_t max_bytes) {
    auto bytes =
        path == "-" ? read_up_to(STDIN_FILENO, max_bytes + 1) : try_read_file(path, max_bytes);
    if (!bytes || bytes->size() > max_bytes) {
        throw Error(
            ErrorKind::usage,
            "file_read",
            fmt::format(
                "{} can't be read, or has more than {} bytes",
                path == "-" ? "stdin" : path,
                max_bytes
            ),
            "check the path and its permissions"
        );
    }
    return std::move(*bytes);
}

}  // namespace tapline::revision
