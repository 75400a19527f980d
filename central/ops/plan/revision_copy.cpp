#include "central/ops/plan/revision_copy.hpp"

#include <algorithm>
#include <array>

#include <unistd.h>

#include <fmt/format.h>

#include "central/schema/preflight/uncommitted.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::change {

namespace fs = std::filesystem;

namespace {

constexpr const char* revisions_file = "revisions.json";
constexpr const char* unpacked_folder = "revisions";
constexpr const char* deployed_name = "deployed";
constexpr int revisions_format = 1;
constexpr std::array revision_folders{
    "", "snapshots", "app", "app/snapshots", "tapline", "tapline/snapshots", "journal", "tap"};

/// Also keeps a path from a record inside the unpacked directory.
bool is_revision_path(const fs::path& relative) {
    const fs::path folder = relative.parent_path();
    return std::count(revision_folders.begin(), revision_folders.end(), folder.string()) > 0 &&
           !relative.filename().string().starts_with('.') &&
           relative.extension() == (folder.filename() == "snapshots" ? ".json" : ".sql");
}

/// Snapshots are large, and a change reads only those of the states that it passes through.
bool is_unused_snapshot(const Plan& plan, const fs::path& file) {
    const auto is_passed = [&plan](const std::string& id) {
        return std::ranges::count(plan.steps, id, &PlannedStep::id) > 0 ||
               std::ranges::any_of(plan.begins_at, [&id](const auto& heads) {
                   return std::ranges::contains(heads, id);
               });
    };
    return file.extension() == ".json" &&
           std::ranges::none_of(split_at(file.stem().string(), '+'), is_passed);
}

std::string recorded_revisions_text(const TextsByName& files) {
    const Json empty{{"format", revisions_format}, {"files", Json::object()}};
    Json json = empty;
    json["journal"] = empty;
    for (const auto& [name, text] : files) {
        const bool is_for_devices = name.starts_with("journal/") || name.starts_with("tap/");
        (is_for_devices ? json["journal"] : json)["files"][name] = text;
    }
    return json_text(json, 1) + "\n";
}

std::optional<TextsByName> parse_recorded_revisions(const std::string& text) {
    try {
        const Json json = parse_json<Json>(text);
        auto files = json.at("files").get<TextsByName>();
        if (json.contains("journal") && json.at("journal").at("format") == revisions_format) {
            files.merge(json.at("journal").at("files").get<TextsByName>());
        }
        const bool usable = json.at("format") == revisions_format &&
                            std::ranges::all_of(files, [](const auto& file) {
                                return is_revision_path(file.first);
                            });
        return usable ? std::optional(std::move(files)) : std::nullopt;
    } catch (const Json::exception&) {
        return std::nullopt;
    }
}

std::string recorded_revisions_digest(const Record& record) {
    const std::string name = record.file(revisions_file).filename();
    for (const Event& event : record.events()) {
        if (event.files.contains(name)) {
            return event.files.at(name);
        }
    }
    return {};
}

/// The service's user must be able to read what root has unpacked.
void write_for_directory_owner(
    fs::path directory, const fs::path& relative, const std::string& text
) {
    for (const fs::path& part : relative.parent_path()) {
        directory /= part;
        make_secret_directory(directory);
        give_to_directory_owner(directory);
    }
    write_secret_file(directory / relative.filename(), text);
    give_to_directory_owner(directory / relative.filename());
}

/// Readers see the whole directory or none. The caller checks the result.
void replace_unpacked(const fs::path& root, const std::string& name, const TextsByName& files) {
    const fs::path target = root / unpacked_folder / name;
    const fs::path draft = fs::path(unpacked_folder) / fmt::format(".{}.{}", name, ::getpid());
    std::error_code ignored;
    for (const auto& [file, contents] : files) {
        write_for_directory_owner(root, draft / file, contents);
    }
    fs::rename(target, root / (draft.string() + ".old"), ignored);
    fs::remove_all(root / (draft.string() + ".old"), ignored);
    if (name == deployed_name) {
        write_for_directory_owner(
            root, fs::path(unpacked_folder) / (name + ".json"), recorded_revisions_text(files)
        );
    }
    // This fails if another process was faster, whose copy serves as well.
    fs::rename(root / draft, target, ignored);
    fs::remove_all(root / draft, ignored);
}

}  // namespace

TextsByName read_revision_tree(const fs::path& directory) {
    TextsByName files;
    std::error_code missing;
    for (const char* folder : revision_folders) {
        if (!fs::is_directory(directory / folder, missing)) {
            continue;
        }
        for (const fs::path& path : list_directory(directory / folder)) {
            const fs::path relative = folder / path.filename();
            if (is_revision_path(relative) && fs::is_regular_file(path, missing)) {
                files[relative.string()] = read_record_file(path);
            }
        }
    }
    return files;
}

TextsByName with_revisions(const Plan& plan, TextsByName event_files) {
    if (plan.files.empty()) {
        return event_files;
    }
    if (!is_unpacked_copy(plan.files)) {
        const preflight::Uncommitted found = preflight::uncommitted_files(plan.files);
        if (!found.files.empty() || !found.unreadable.empty()) {
            return event_files;
        }
    }
    TextsByName files = read_revision_tree(plan.files);
    std::erase_if(files, [&plan](const auto& file) {
        return is_unused_snapshot(plan, file.first);
    });
    event_files[revisions_file] = recorded_revisions_text(files);
    return event_files;
}

bool has_recorded_revisions(const Record& record) {
    return !recorded_revisions_digest(record).empty();
}

std::optional<fs::path> unpack_revisions(const Record& record) {
    const std::string text = read_record_file(record.file(revisions_file));
    const auto files = parse_recorded_revisions(text);
    if (!files || to_hex(sha256(text)) != recorded_revisions_digest(record)) {
        return std::nullopt;
    }
    const fs::path root = record.directory().parent_path();
    const fs::path target = root / unpacked_folder / record.id();
    if (is_unpacked_copy(target)) {
        return target;
    }
    replace_unpacked(root, record.id(), *files);
    return is_unpacked_copy(target) ? std::optional(target) : std::nullopt;
}

fs::path unpack_deployed(const fs::path& changes_directory, const TextsByName& files) {
    fs::path target = fs::weakly_canonical(changes_directory) / unpacked_folder / deployed_name;
    if (fs::exists(target) && (!is_unpacked_copy(target) || fs::exists(target / ".git"))) {
        throw Error(
            ErrorKind::refused,
            "copy_edited",
            fmt::format("{} has been edited, and would be overwritten", target.string()),
            "move it away. To deploy your edits, commit them in a git repository of your own"
        );
    }
    if (read_revision_tree(target) != files) {
        make_secret_directory(changes_directory);
        give_to_directory_owner(changes_directory);
        replace_unpacked(changes_directory, deployed_name, files);
    }
    return target;
}

bool is_unpacked_copy(const fs::path& directory) {
    if (directory.parent_path().filename() != unpacked_folder) {
        return false;
    }
    const fs::path root = directory.parent_path().parent_path();
    const bool is_deployed = directory.filename() == deployed_name;
    if (!is_deployed && !std::ranges::contains(list_changes(root), directory.filename().string())) {
        return false;
    }
    const fs::path recorded =
        is_deployed
            ? fs::path(directory.string() + ".json")
            : Record(root, directory.filename(), {}, Record::Trust::any).file(revisions_file);
    std::error_code missing;
    return fs::is_regular_file(recorded, missing) &&
           parse_recorded_revisions(read_record_file(recorded)) == read_revision_tree(directory);
}

}  // namespace tapline::change
