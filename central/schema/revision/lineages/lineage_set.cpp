#include "central/schema/revision/lineages/lineage_set.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/revision/lineages/embedded_files.hpp"
#include "common/error.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/system/shell.hpp"

namespace tapline::revision {

namespace {

namespace fs = std::filesystem;

constexpr const char* journal_lineage_hint =
    "journal revisions run on the devices: use `tapline-central rollout start|status|rollback`, or "
    "`tapline-agent journal upgrade FILE --dir DIR` for one journal";

std::vector<SourceFile> embedded(LineageName name) {
    return from_embedded(name == LineageName::app ? embedded_app() : embedded_tapline());
}

IdSet ids_of(const Lineage& lineage) {
    IdSet ids;
    for (const Revision& revision : lineage.revisions()) {
        ids.insert(revision.id);
    }
    return ids;
}

bool has_folder(const fs::path& path) {
    std::error_code error;
    const fs::file_status status = fs::status(path, error);
    if (status.type() == fs::file_type::none) {
        throw Error(
            ErrorKind::usage,
            "revision_directory",
            fmt::format("{} can't be accessed: {}", path.string(), error.message()),
            "check the path and its permissions"
        );
    }
    return fs::is_directory(status);
}

/// Files in one folder are the bar's, unless they are tapline's own from the first on.
bool is_tapline(const std::vector<SourceFile>& files) {
    const std::string_view first = embedded_tapline().front().name;
    return std::any_of(files.begin(), files.end(), [first](const SourceFile& file) {
        return file.name == first;
    });
}

[[noreturn]] void refuse_journal_directory(const fs::path& directory) {
    throw Error(
        ErrorKind::usage,
        "revision_directory",
        fmt::format("{} holds only journal revisions, and none for PostgreSQL", directory.string()),
        fmt::format("leave --dir out for the built-in files; {}", journal_lineage_hint)
    );
}

[[noreturn]] void refuse_empty(const fs::path& directory) {
    if (has_folder(directory / user_lineage_name)) {
        refuse_journal_directory(directory);
    }
    throw Error(
        ErrorKind::usage,
        "revision_directory",
        fmt::format("there are no revision files in {}", directory.string()),
        "the directory must hold <id>_<words>.sql files, or the folders app and tapline with such "
        "files; name the right directory with --dir DIR, or leave --dir out for the built-in files"
    );
}

}  // namespace

std::string_view to_string(LineageName name) noexcept {
    if (name == LineageName::journal) {
        return user_lineage_name;
    }
    return name == LineageName::app ? "app" : "tapline";
}

LineageName parse_lineage_name(const std::string& text) {
    if (text == "app") {
        return LineageName::app;
    }
    if (text == "tapline") {
        return LineageName::tapline;
    }
    if (text == user_lineage_name) {
        throw Error(
            ErrorKind::usage,
            "unknown_lineage",
            "this works only on the PostgreSQL lineages app and tapline",
            journal_lineage_hint
        );
    }
    throw Error(
        ErrorKind::usage,
        "unknown_lineage",
        fmt::format("there is no lineage '{}'", text),
        "write --lineage app or --lineage tapline, or --lineage journal for the devices' files"
    );
}

std::string directory_option(const std::string& directory) {
    return directory.empty() ? "" : " --dir " + in_shell_quotes(directory);
}

LineageSet load_lineages(const LineageOptions& options) {
    std::vector<SourceFile> app = embedded(LineageName::app);
    std::vector<SourceFile> tapline = embedded(LineageName::tapline);
    std::optional<LineageName> only = options.only;
    if (options.directory) {
        const bool has_app = has_folder(*options.directory / "app");
        const bool has_tapline = has_folder(*options.directory / "tapline");
        if (has_app) {
            app = read_directory(*options.directory / "app");
        }
        if (has_tapline) {
            tapline = read_directory(*options.directory / "tapline");
        }
        if (!has_app && !has_tapline) {
            if (is_user_lineage_directory(*options.directory) &&
                has_folder(*options.directory / ".." / "app")) {
                refuse_journal_directory(*options.directory);
            }
            if (!options.both) {
                only = only.value_or(LineageName::app);
            }
            std::vector<SourceFile> files = read_directory(*options.directory);
            if (files.empty() && options.need_files) {
                refuse_empty(*options.directory);
            }
            const bool ours = only != LineageName::app && is_tapline(files);
            (ours ? tapline : app) = std::move(files);
        }
    }
    Lineage app_lineage = load(app, Dialect::postgres);
    const std::string typed = options.directory ? options.directory->string() : std::string{};
    LineageSet set;
    if (only == LineageName::app) {
        set.push_back({LineageName::app, std::move(app_lineage), typed});
        return set;
    }
    IdSet app_ids = ids_of(app_lineage);
    // A bar with files of its own needn't have those that our first revisions stand on: beside its
    // own tables they don't (own_tables.hpp), else running them says what is missing.
    app_ids.merge(ids_of(load(embedded(LineageName::app), Dialect::postgres)));
    if (only != LineageName::tapline) {
        set.push_back({LineageName::app, std::move(app_lineage), typed});
    }
    set.push_back({LineageName::tapline, load(tapline, Dialect::postgres, app_ids), typed});
    return set;
}

}  // namespace tapline::revision
