#include "central/schema/migration/init.hpp"

#include <fmt/format.h>

#include "central/schema/catalog/embedded_snapshots.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/error.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::migration {

namespace {

namespace fs = std::filesystem;

void make_directories(const fs::path& directory) {
    std::error_code error;
    fs::create_directories(directory, error);
    if (error) {
        throw Error(
            ErrorKind::storage,
            "file_write",
            fmt::format("{} can't be created: {}", directory.string(), error.message()),
            "check the path and its permissions"
        );
    }
}

void require_empty_directory(const fs::path& folder) {
    if (fs::exists(folder) && (!fs::is_directory(folder) || !fs::is_empty(folder))) {
        throw Error(
            ErrorKind::usage,
            "file_exists",
            fmt::format("{} already exists", folder.string()),
            "name another directory; to remember this one, add --existing"
        );
    }
}

/// Each file is written atomically. After an interruption, the user must empty the directory.
void write_embedded(
    const fs::path& directory,
    std::span<const revision::EmbeddedFile> files,
    std::vector<std::string>& written
) {
    make_directories(directory);
    for (const revision::EmbeddedFile& file : files) {
        revision::write_new_file(directory, std::string(file.name), file.body);
        written.push_back((directory / file.name).string());
    }
}

}  // namespace

std::vector<std::string> init_directory(const std::string& directory, bool only_records) {
    const fs::path app = fs::path(directory) / "app";
    require_empty_directory(app);
    std::vector<std::string> written;
    if (!only_records) {
        write_embedded(
            app / "snapshots", catalog::embedded_snapshots(revision::LineageName::app), written
        );
    }
    write_embedded(
        app, only_records ? revision::embedded_recording() : revision::embedded_app(), written
    );
    make_directories(fs::path(directory) / revision::user_lineage_name);
    return written;
}

void init_journal_directory(const std::string& directory) {
    const fs::path journal = fs::path(directory) / revision::user_lineage_name;
    make_directories(journal);
    // Git keeps no empty directory, so a clone would lack the one that the project file names.
    if (fs::is_empty(journal)) {
        revision::write_new_file(journal, ".gitkeep", "");
    }
}

}  // namespace tapline::migration
