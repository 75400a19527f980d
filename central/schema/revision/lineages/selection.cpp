#include "central/schema/revision/lineages/selection.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace fs = std::filesystem;

std::optional<fs::path> LineageSelection::root() const {
    return directory.empty() ? std::nullopt : std::optional<fs::path>(directory);
}

std::optional<LineageName> LineageSelection::only() const {
    return lineage.empty() ? std::nullopt : std::optional(parse_lineage_name(lineage));
}

bool has_lineage_folders(const fs::path& root) {
    return fs::is_directory(root / "app") || fs::is_directory(root / "tapline");
}

fs::path lineage_directory(const std::string& directory, LineageName name) {
    fs::path root = directory;
    fs::path folder = root / to_string(name);
    if (fs::is_directory(folder)) {
        return folder;
    }
    const bool has_folders = has_lineage_folders(root);
    if (has_folders || !fs::is_directory(root)) {
        throw Error(
            ErrorKind::usage,
            "no_directory",
            directory == default_source_directory && !has_folders
                ? std::string("there is no directory of revision files here")
                : fmt::format("there is no directory {}", (has_folders ? folder : root).string()),
            "run `tapline-central init migrations`, or name the directory of the revision files "
            "with --dir DIR"
        );
    }
    return root;
}

std::vector<std::string> ignored_sql_files(const fs::path& root) {
    // A directory named by mistake may hold a whole tree.
    constexpr std::size_t max_entries = 1'000;
    std::vector<std::string> files;
    std::error_code unreadable;
    std::size_t seen = 0;
    for (fs::recursive_directory_iterator entry(root, unreadable), end;
         !unreadable && entry != end && ++seen < max_entries;
         entry.increment(unreadable)) {
        if (entry.depth() == 0 && entry->path().native().ends_with(".sql")) {
            continue;
        }
        const fs::path folder = entry->path().parent_path().filename();
        const bool is_lineage =
            entry.depth() == 1 && (folder == "app" || folder == "tapline" || folder == "journal");
        const std::string extension = entry->path().extension().string();
        const bool is_read = extension == ".sql" && is_lineage;
        if (!is_read && entry->is_regular_file(unreadable) && lower_case(extension) == ".sql") {
            files.push_back(fs::relative(entry->path(), root, unreadable).string());
        }
    }
    std::erase(files, tap_statements_file);
    std::sort(files.begin(), files.end());
    return files;
}

}  // namespace tapline::revision
