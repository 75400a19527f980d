#include "central/schema/preflight/changed_revisions.hpp"

#include <map>

#include <fmt/format.h>

#include "central/schema/preflight/uncommitted.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"

namespace tapline::preflight {

namespace {

namespace fs = std::filesystem;

std::string git_output(const fs::path& directory, const std::vector<std::string>& arguments) {
    const ChildEnd end = run_git(fs::absolute(directory).string(), arguments);
    if (end.exit_code == 0) {
        return end.out;
    }
    const std::string reason =
        !end.err.empty()     ? printable(end.err.substr(0, end.err.find('\n')), 200)
        : end.exit_code == 1 ? "the ref and HEAD have no common commit in this clone"
                             : "git can't be run";
    throw Error(
        ErrorKind::usage,
        "git_history",
        fmt::format("git can't tell what is new in {}: {}", directory.string(), reason),
        "--base-ref needs git and a clone with the history of the ref and of HEAD; run `git fetch "
        "--unshallow`, or give actions/checkout `fetch-depth: 0`"
    );
}

revision::Revision parse_in(const std::string& folder, const revision::SourceFile& file) {
    return folder == revision::user_lineage_name
               ? revision::parse_user_revision(file)
               : revision::parse(file, revision::Dialect::postgres);
}

/// Returns the folder's revision files at the commit, as blob id -> file name.
std::map<std::string, std::string> committed_files(
    const fs::path& root, const std::string& folder, const std::string& commit
) {
    // Git doesn't follow a link to a folder, so it runs inside the folder if there is one.
    const bool exists = fs::is_directory(root / folder);
    const std::string listing = git_output(
        exists ? root / folder : root, {"ls-tree", "-z", commit, "--", exists ? "./" : folder + "/"}
    );
    std::map<std::string, std::string> files;
    for (const std::string& entry : split_at(listing, '\0')) {
        const std::size_t tab = entry.find('\t');
        const auto fields = split_at(entry.substr(0, tab), ' ');  // mode, type, id
        const std::string name = fs::path(entry.substr(tab + 1)).filename().string();
        if (fields.size() == 3 && fields[1] == "blob" && name.ends_with(".sql") &&
            !name.starts_with('.')) {
            files[fields[2]] = name;
        }
    }
    return files;
}

void compare_folder(
    const fs::path& root,
    const std::string& folder,
    const std::string& commit,
    ChangedRevisions& changes
) {
    const fs::path directory = root / folder;
    const auto files = fs::is_directory(directory) ? revision::read_directory(directory)
                                                   : std::vector<revision::SourceFile>{};
    std::vector<std::string> arguments{"hash-object", "--"};
    for (const revision::SourceFile& file : files) {
        arguments.push_back((fs::path(folder) / file.name).string());
    }
    const auto blobs = split_at(git_output(root, arguments), '\n');
    auto old_files = committed_files(root, folder, commit);
    std::map<std::string, revision::Revision> changed;
    for (std::size_t i = 0; i < files.size(); ++i) {
        if (old_files.erase(blobs.at(i)) == 0) {
            const revision::Revision parsed = parse_in(folder, files[i]);
            changes.ids.insert(parsed.id);
            changed[parsed.id] = parsed;
        }
    }
    for (const auto& [blob, name] : old_files) {
        const revision::SourceFile file{name, git_output(root, {"cat-file", "blob", blob})};
        revision::Revision old;
        try {
            old = parse_in(folder, file);
        } catch (const Error&) {
            continue;  // No database can have applied a file that doesn't parse.
        }
        const auto current = changed.find(old.id);
        if (current == changed.end()) {
            changes.edits.push_back({old.id, directory / name, true});
        } else if (revision::digest(current->second) != revision::digest(old)) {
            changes.edits.push_back({old.id, directory / current->second.file, false});
        }
    }
}

}  // namespace

ChangedRevisions changed_revisions(
    const revision::LineageSelection& selection, const std::string& ref
) {
    const fs::path root = selection.directory;
    const std::string output = git_output(root, {"merge-base", "--end-of-options", ref, "HEAD"});
    const std::string commit = output.substr(0, output.find('\n'));
    ChangedRevisions changes;
    if (!revision::has_lineage_folders(root) && selection.lineage != revision::user_lineage_name) {
        compare_folder(root, "", commit, changes);
    }
    for (const char* folder : {"app", "tapline", "journal"}) {
        if (selection.lineage.empty() || selection.lineage == folder) {
            compare_folder(root, folder, commit, changes);
        }
    }
    return changes;
}

}  // namespace tapline::preflight
