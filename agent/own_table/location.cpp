#include "agent/own_table/location.hpp"

#include <cerrno>
#include <system_error>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/row_hash.hpp"
#include "common/system/files.hpp"

namespace tapline::own_table {

namespace {

namespace fs = std::filesystem;

constexpr const char* journal_name = "journal.db";
constexpr const char* link_name = "source";
constexpr const char* unpublished = ".new";

fs::path resolved(const fs::path& path) {
    std::error_code missing;
    return fs::weakly_canonical(fs::absolute(path, missing), missing);
}

fs::path unpublished_name(const fs::path& real_file, const fs::path& state_dir) {
    const std::string digest = to_hex(sha256(real_file.string())).substr(0, 8);
    return resolved(state_dir) /
           fmt::format("{}-{}{}", real_file.filename().string(), digest, unpublished);
}

[[noreturn]] void refuse_directory(const fs::path& directory) {
    throw Error(
        ErrorKind::refused,
        "no_access",
        fmt::format(
            "the journal's directory {} can't be created: {}",
            directory.string(),
            std::generic_category().message(errno)
        ),
        "Nothing was changed. Run the command with sudo, or name another place with --state-dir."
    );
}

bool make_directory(const fs::path& directory, const struct stat& owner) {
    return ::mkdir(directory.c_str(), 0700) == 0 &&
           (::geteuid() != 0 || ::lchown(directory.c_str(), owner.st_uid, owner.st_gid) == 0);
}

}  // namespace

std::string journal_of(const std::string& file, const fs::path& state_dir) {
    const fs::path wanted = resolved(file);
    for (const fs::path& place : {resolved(state_dir), resolved(default_state_dir)}) {
        std::error_code unreadable;
        for (const auto& entry : fs::directory_iterator(place, unreadable)) {
            const fs::path journal = entry.path() / journal_name;
            if (entry.path().extension() != unpublished && is_connected(journal) &&
                resolved(program_file_of(journal)) == wanted) {
                return journal;
            }
        }
    }
    return file;
}

fs::path program_file_of(const fs::path& journal) {
    std::error_code no_link;
    const fs::path file = fs::read_symlink(journal.parent_path() / link_name, no_link);
    return no_link || journal.filename() != journal_name ? journal : file;
}

void open_state_dir(const fs::path& journal) {
    const fs::path state_dir = journal.parent_path().parent_path();

    struct stat outer {};

    struct stat inner {};

    if (is_connected(journal) && ::stat(state_dir.c_str(), &outer) == 0 &&
        ::stat(journal.parent_path().c_str(), &inner) == 0 && outer.st_uid != inner.st_uid) {
        ::chmod(state_dir.c_str(), (outer.st_mode & 07777U) | S_IXGRP | S_IXOTH);
    }
}

NewDirectory::NewDirectory(const fs::path& real_file, const fs::path& state_dir)
    : directory_(unpublished_name(real_file, state_dir), ScopedPath::Kind::tree) {
    const fs::path& path = directory_.path();
    directory_.remove();

    struct stat owner {};

    if (::stat(real_file.c_str(), &owner) != 0 ||
        (!make_directory(path.parent_path(), owner) && errno != EEXIST) ||
        !make_directory(path, owner) ||
        ::symlink(real_file.c_str(), (path / link_name).c_str()) != 0) {
        refuse_directory(path.parent_path() / path.stem());
    }
    open_state_dir(journal());
}

fs::path NewDirectory::journal() const {
    return directory_.path() / journal_name;
}

fs::path NewDirectory::publish() {
    const fs::path& path = directory_.path();
    const fs::path published = path.parent_path() / path.stem();
    for (const auto& entry : fs::directory_iterator(path)) {
        if (!entry.is_symlink() && !sync_path(entry.path())) {
            throw_file_error("write_file", "sync", entry.path());
        }
    }
    if (!sync_path(path) || ::rename(path.c_str(), published.c_str()) != 0 ||
        !sync_path(path.parent_path())) {
        refuse_directory(published);
    }
    directory_.keep_as(published);
    return journal();
}

}  // namespace tapline::own_table
