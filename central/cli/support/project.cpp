#include "central/cli/support/project.hpp"

#include <filesystem>
#include <iostream>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/schema/revision/lineages/embedded_files.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "common/config.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

constexpr const char* project_file = "tapline-project.toml";
constexpr std::size_t max_nearby_entries = 200;

/// The working directory and those above it.
std::vector<fs::path> enclosing_folders() {
    std::vector<fs::path> folders;
    std::error_code removed;
    for (fs::path at = fs::current_path(removed); at.has_relative_path(); at = at.parent_path()) {
        folders.push_back(at);
    }
    return folders;
}

/// Anybody could leave a project in /tmp, and have its SQL run by the next operator.
bool has_trusted_project(const fs::path& folder) {
    struct stat file {};

    struct stat parent {};

    return ::lstat((folder / project_file).c_str(), &file) == 0 &&
           ::stat(folder.c_str(), &parent) == 0 &&
           ((parent.st_mode & S_IWOTH) == 0 || file.st_uid == ::geteuid() ||
            file.st_uid == parent.st_uid);
}

fs::path read_project(const fs::path& folder) {
    ConfigFile file = ConfigFile::read(folder / project_file, true);
    const std::string directory = file.text("migrations").value_or("");
    file.finish();
    std::error_code unreadable;
    if (directory.empty() || directory.find('\0') != std::string::npos ||
        !fs::is_directory(folder / directory, unreadable)) {
        throw Error(
            ErrorKind::usage,
            "config",
            fmt::format(
                "{}: migrations = \"{}\" isn't a directory",
                (folder / project_file).string(),
                printable(directory)
            ),
            "create it, or name another one with `tapline-central init --existing DIR` in that "
            "folder"
        );
    }
    return fs::proximate(folder / directory);
}

std::vector<fs::path> first_entries(const fs::path& folder) {
    std::vector<fs::path> entries;
    std::error_code unreadable;
    for (fs::directory_iterator entry(folder, unreadable), end;
         !unreadable && entry != end && entries.size() < max_nearby_entries;
         entry.increment(unreadable)) {
        entries.push_back(entry->path());
    }
    return entries;
}

bool has_user_revisions(const fs::path& folder) {
    return std::ranges::any_of(first_entries(folder), [](const fs::path& file) {
        std::error_code unreadable;
        return file.extension() == ".sql" && fs::is_regular_file(file, unreadable) &&
               std::ranges::count(
                   revision::embedded_app(), file.filename().string(), &revision::EmbeddedFile::name
               ) == 0 &&
               read_file_head(file, 4'096).value_or("").find("Revision ID:") != std::string::npos;
    });
}

void note_revisions_nearby() {
    std::vector<fs::path> candidates = first_entries(".");
    for (const fs::path& folder : first_entries(".")) {
        candidates.push_back(folder / "migrations");
    }
    for (const fs::path& folder : enclosing_folders()) {
        candidates.insert(
            candidates.end(), {folder / "migrations", folder / "db/migrations", folder}
        );
    }
    for (const fs::path& root : candidates) {
        if (has_user_revisions(root / "app") ||
            (root.filename() == "migrations" && has_user_revisions(root))) {
            std::cerr << fmt::format(
                "note: this command ignores the revisions in {0}. Add --dir {0}, or remember it "
                "with `tapline-central init --existing {0}`\n",
                printable(in_shell_quotes(fs::proximate(root).string()))
            );
            return;
        }
    }
}

}  // namespace

std::string find_project_directory() {
    for (const fs::path& folder : enclosing_folders()) {
        if (has_trusted_project(folder)) {
            return read_project(folder);
        }
    }
    return "";
}

std::string project_directory(Revisions wanted) {
    const std::string directory = find_project_directory();
    if (directory.empty()) {
        note_revisions_nearby();
    }
    const bool fits = wanted == Revisions::any || !revision::selects_only_journal({"", directory});
    return fits ? directory : "";
}

bool is_project_directory(const std::string& directory) {
    try {
        return fs::equivalent(read_project("."), directory);
    } catch (const Error&) {
        return false;
    }
}

Option* add_dir_option(Command& command, std::string& directory, Revisions wanted) {
    return command
        .add_option(
            "--dir", directory, "the revision files; by default those that `init` remembered"
        )
        ->type_name("DIR")
        ->fallback([wanted] { return project_directory(wanted); });
}

std::string remember_directory(const std::string& directory, bool replaces) {
    const fs::path relative = fs::relative(directory);
    const bool is_below = *relative.begin() != ".." && fs::current_path().has_relative_path();
    const fs::path folder = is_below ? "." : directory;
    const std::string file = (folder / project_file).lexically_normal();
    try {
        if (replaces || !fs::exists(file)) {
            // A JSON string is a TOML string.
            const nlohmann::json value = is_below ? relative.string() : ".";
            replace_file(folder / project_file, "migrations = " + json_text(value) + '\n');
        }
        if (const fs::path known = read_project(folder); !fs::equivalent(known, directory)) {
            return fmt::format(
                "not remembered: {} names {}; `init --existing` changes that\n",
                file,
                known.string()
            );
        }
    } catch (const Error& error) {
        if (replaces) {
            throw;
        }
        // The revisions are written already, and work with --dir.
        return fmt::format("not remembered: {}\n", error.what());
    }
    return file + " (commands in its folder and below need no --dir; commit it)\n";
}

}  // namespace tapline::cli
