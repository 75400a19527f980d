// init: a directory of revision files of the bar's own, begun with what tapline knows of its
// schema. edit: a revision's file in the editor.
#include <cstdlib>
#include <memory>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/schema/catalog/embedded_snapshots.hpp"
#include "central/schema/revision/embedded_files.hpp"
#include "central/schema/revision/revision_file.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/resolve.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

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

void refuse_filled(const fs::path& folder) {
    if (fs::exists(folder) && (!fs::is_directory(folder) || !fs::is_empty(folder))) {
        throw Error(
            ErrorKind::usage,
            "file_exists",
            fmt::format("{} already exists", folder.string()),
            "name another directory; to use an existing project, pass --dir"
        );
    }
}

/// Each file is whole or not there; a run that was cut off is begun again in an emptied directory.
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

void init(const Context& context, const std::string& directory) {
    const fs::path app = fs::path(directory) / "app";
    refuse_filled(app);
    std::vector<std::string> written;
    write_embedded(
        app / "snapshots", catalog::embedded_snapshots(revision::LineageName::app), written
    );
    write_embedded(app, revision::embedded_app(), written);
    print(
        context,
        {{"directory", directory}, {"written", written}},
        fmt::format(
            "{}\nnext: tapline-central revision -m \"what changes\" --lineage app --dir {}\n",
            joined(written, "\n"),
            in_shell_quotes(directory)
        )
    );
}

void edit(const RevisionOptions& options) {
    RevisionOptions one = options;
    one.lineage = options.lineage.empty() ? "app" : options.lineage;
    const revision::LineageSet set = one.load();
    const revision::DatabaseLineage& lineage = set.front();
    const auto ids = revision::resolve(lineage.lineage, options.targets.front());
    if (ids.size() != 1) {
        throw Error(
            ErrorKind::usage,
            "ambiguous",
            fmt::format("'{}' names {} revisions", options.targets.front(), ids.size()),
            "name one of them"
        );
    }
    const fs::path file = revision::lineage_directory(options.directory, lineage.name) /
                          lineage.lineage.at(ids.front()).file;
    // The shell, because an editor's setting may hold options: EDITOR="code --wait".
    constexpr const char* script = "exec ${VISUAL:-${EDITOR:-vi}} \"$1\"";
    execl("/bin/sh", "sh", "-c", script, "sh", file.c_str(), nullptr);
    throw Error(ErrorKind::storage, "spawn", "/bin/sh can't be run");
}

void add_edit_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Verb* verb =
        add_revision_verb(app, context, "edit", "open a revision's file in $EDITOR", *options);
    verb->require_option("--dir");
    options->targets = {""};
    verb->add_option("revision", options->targets.front(), "id, id prefix, label, head")
        ->required();
    verb->footer("Example:\n  tapline-central edit head --dir migrations");
    verb->callback([options] { edit(*options); });
}

}  // namespace

void add_init_verbs(Verb& app, Context& context) {
    const auto directory = std::make_shared<std::string>();
    Verb* verb = app.add_subcommand(
        "init", "create a directory for your own revision files, for use with --dir"
    );
    add_json_option(*verb, context);
    verb->add_option("directory", *directory, "the directory; it is created if it is missing")
        ->required();
    verb->footer("Example:\n  tapline-central init migrations");
    verb->callback([&context, directory] { init(context, *directory); });
    add_edit_verb(app, context);
}

}  // namespace tapline::cli
