#include "central/schema/alembic_import/destination.hpp"

#include <cerrno>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/schema/revision/lineages/revision_file.hpp"
#include "central/schema/revision/lineages/selection.hpp"
#include "common/error.hpp"
#include "common/revision/directory.hpp"

namespace tapline::alembic {

namespace {

namespace fs = std::filesystem;

[[noreturn]] void refuse_existing(const fs::path& path) {
    throw Error(
        ErrorKind::usage,
        "file_exists",
        fmt::format("{} already exists and has none of this project's revisions", path.string()),
        "give --dir a directory that doesn't exist yet, or that of an earlier import"
    );
}

[[noreturn]] void fail_to_create(const fs::path& path, const std::error_code& error) {
    throw Error(
        ErrorKind::storage,
        "file_write",
        fmt::format("{} can't be created: {}", path.string(), error.message()),
        "check the directory, its permissions and the space left; nothing was left behind"
    );
}

void require_same_parents(const revision::Lineage& files, const AlembicRevision& facts) {
    const revision::IdSet ancestors = files.with_ancestors(std::vector<std::string>{facts.id});
    for (const std::string& parent : facts.revises) {
        if (!ancestors.contains(parent)) {
            throw Error(
                ErrorKind::refused,
                "history_changed",
                fmt::format(
                    "in Alembic {} now follows {}, but its file {} doesn't",
                    facts.id,
                    parent,
                    files.at(facts.id).file
                ),
                "if no database has applied that file, delete it and those after it, and import "
                "again; otherwise restore the revision's down_revision"
            );
        }
    }
}

}  // namespace

Destination::Destination(const fs::path& path) : path_(fs::absolute(path).lexically_normal()) {
    if (!path_.has_filename()) {
        path_ = path_.parent_path();
    }
    const std::string name = fmt::format(".{}.{}.tmp", path_.filename().string(), ::getpid());
    hidden_ = path_.parent_path() / name;
    if (!fs::exists(fs::symlink_status(path_))) {
        return;
    }
    if (!fs::is_directory(path_)) {
        refuse_existing(path_);
    }
    path_ = revision::lineage_directory(path_.string(), revision::LineageName::app);
    if (revision::read_directory(path_).empty()) {
        refuse_existing(path_);
    }
    existing_ = revision::load_lineages({path_, revision::LineageName::app});
}

Destination::~Destination() {
    std::error_code ignored;
    fs::remove_all(hidden_, ignored);
    for (const fs::path& parent : parents_) {
        fs::remove(parent, ignored);  // This fails unless it is empty.
    }
}

revision::IdSet Destination::imported(const std::vector<AlembicRevision>& revisions) const {
    revision::IdSet ids;
    if (existing_.empty()) {
        return ids;
    }
    for (const AlembicRevision& facts : revisions) {
        if (existing_.front().lineage.find(facts.id) != nullptr) {
            require_same_parents(existing_.front().lineage, facts);
            ids.insert(facts.id);
        }
    }
    if (ids.empty()) {
        refuse_existing(path_);
    }
    return ids;
}

revision::LineageSet Destination::stage(std::vector<revision::SourceFile> files) {
    for (fs::path parent = path_.parent_path(); !fs::exists(parent);
         parent = parent.parent_path()) {
        parents_.push_back(parent);
    }
    std::error_code error;
    fs::create_directories(hidden_, error);
    if (error) {
        fail_to_create(path_, error);
    }
    added_ = std::move(files);
    if (!existing_.empty()) {
        for (const revision::SourceFile& old : revision::read_directory(path_)) {
            revision::write_new_file(hidden_, old.name, old.bytes);
            // An interrupted import may have written the first parts of a revision.
            std::erase_if(added_, [&](const revision::SourceFile& file) {
                return file.name == old.name;
            });
        }
    }
    for (const revision::SourceFile& file : added_) {
        revision::write_new_file(hidden_, file.name, file.bytes);
    }
    return revision::load_lineages({hidden_, revision::LineageName::app});
}

void Destination::commit() {
    if (!existing_.empty()) {
        for (const revision::SourceFile& file : added_) {
            revision::write_new_file(path_, file.name, file.bytes);
        }
        return;
    }
    if (renameat2(AT_FDCWD, hidden_.c_str(), AT_FDCWD, path_.c_str(), RENAME_NOREPLACE) != 0) {
        const std::error_code error(errno, std::generic_category());
        if (error == std::errc::file_exists) {
            refuse_existing(path_);
        }
        fail_to_create(path_, error);
    }
}

}  // namespace tapline::alembic
