#include "common/system/secret_file.hpp"

#include <cerrno>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline {

namespace {

void sync_directory(const std::filesystem::path& file) {
    if (!sync_path(file.parent_path())) {
        throw_file_error("write_file", "sync the directory of", file);
    }
}

/// Whole and on the disk, under a name of its own; the caller names or removes it.
std::filesystem::path write_beside(const std::filesystem::path& path, const std::string& text) {
    const std::filesystem::path temporary = path.string() + ".new";
    // What a power cut left of an earlier try.
    if (::unlink(temporary.c_str()) != 0 && errno != ENOENT) {
        throw_file_error("write_file", "remove", temporary);
    }
    const FileDescriptor file(
        ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600)
    );
    if (!file || !write_all(file.get(), text)) {
        throw_file_error("write_file", "write", temporary);
    }
    if (::fsync(file.get()) != 0) {
        throw_file_error("write_file", "sync", temporary);
    }
    return temporary;
}

}  // namespace

void write_secret_file(const std::filesystem::path& path, const std::string& text) {
    const auto temporary = write_beside(path, text);
    if (::rename(temporary.c_str(), path.c_str()) != 0) {
        throw_file_error("write_file", "install", path);
    }
    sync_directory(path);
}

bool create_secret_file(const std::filesystem::path& path, const std::string& text) {
    const auto temporary = write_beside(path, text);
    // link() refuses a name that is taken, which rename() doesn't.
    const bool made = ::link(temporary.c_str(), path.c_str()) == 0;
    if (!made && errno != EEXIST) {
        throw_file_error("write_file", "install", path);
    }
    if (::unlink(temporary.c_str()) != 0) {
        throw_file_error("write_file", "remove", temporary);
    }
    sync_directory(path);
    return made;
}

void replace_file(const std::filesystem::path& path, const std::string& text) {
    struct stat old {};

    const bool there = ::stat(path.c_str(), &old) == 0;
    const auto temporary = write_beside(path, text);
    if (there && ::chown(temporary.c_str(), old.st_uid, old.st_gid) != 0) {
        throw_file_error("write_file", "set the owner of", temporary);
    }
    if (::chmod(temporary.c_str(), there ? old.st_mode & 07777U : 0644U) != 0) {
        throw_file_error("write_file", "set the mode of", temporary);
    }
    if (::rename(temporary.c_str(), path.c_str()) != 0) {
        throw_file_error("write_file", "install", path);
    }
    sync_directory(path);
}

std::vector<std::filesystem::path> list_directory(const std::filesystem::path& path) {
    std::vector<std::filesystem::path> found;
    std::error_code error;
    for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
         at.increment(error)) {
        found.push_back(at->path());
    }
    if (error && error != std::errc::no_such_file_or_directory) {
        throw Error(
            ErrorKind::storage,
            "read_directory",
            fmt::format("can't read {}: {}", path.string(), error.message()),
            "run this as its owner or as root"
        );
    }
    return found;
}

void make_secret_directory(const std::filesystem::path& path) {
    if (path.has_parent_path()) {
        std::error_code failure;
        std::filesystem::create_directories(path.parent_path(), failure);
    }
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
        throw_file_error("write_file", "make the directory", path);
    }
}

void give_to_directory_owner(const std::filesystem::path& path) noexcept {
    struct stat parent {};

    if (::geteuid() == 0 && ::stat(path.parent_path().c_str(), &parent) == 0) {
        // What can't be given stays root's, who can read it again.
        static_cast<void>(::lchown(path.c_str(), parent.st_uid, parent.st_gid) == 0);
    }
}

void forbid_core_dumps() noexcept {
    const rlimit none{0, 0};
    static_cast<void>(::setrlimit(RLIMIT_CORE, &none));  // lowering is always allowed
}

}  // namespace tapline
