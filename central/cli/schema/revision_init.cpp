// init: a directory of revision files of the bar's own, begun with what tapline knows of its
// schema. edit: a revision's file in the editor.
#include <cstdlib>
#include <memory>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/revision_column.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/migration/init.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/resolve.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

struct InitOptions : RevisionOptions {
    bool is_existing = false;
    bool only_records = false;
};

void init(const Context& context, const InitOptions& options) {
    const std::string& directory = options.directory;
    std::vector<std::string> written;
    if (trimmed(directory).empty()) {
        throw Error(
            ErrorKind::usage, "usage", "the directory's name is empty", "write . for this one"
        );
    }
    if (options.is_existing) {
        static_cast<void>(revision::load_with_journal({"", directory}));
        print(
            context,
            {{"directory", directory}, {"written", written}},
            remember_directory(directory, true)
        );
        return;
    }
    const bool asks_database = options.lineage.empty() && !options.only_records;
    const auto [keeps_alembic, records] =
        asks_database ? reach_database(context) : ReachedDatabase();
    const bool only_journal = keeps_alembic || options.lineage == revision::user_lineage_name;
    if (only_journal) {
        migration::init_journal_directory(directory);
    } else {
        written = migration::init_directory(directory, records || options.only_records);
    }
    const std::string remembered = remember_directory(directory);
    const bool is_found = is_project_directory(directory);
    print(
        context,
        {{"directory", directory}, {"written", written}},
        fmt::format(
            "{}{}/ (for revisions of the taps' journals)\n{}{}"
            "next: tapline-central revision -m \"what changes\"{}{}\n",
            written.empty() ? "" : joined(written, "\n") + "\n",
            (fs::path(directory) / revision::user_lineage_name).string(),
            remembered,
            keeps_alembic ? "The bar's own Alembic migrates this database, so PostgreSQL's "
                            "revisions stay there.\n"
                          : "",
            only_journal ? " --lineage journal" : "",
            is_found ? "" : revision::directory_option(directory)
        )
    );
}

/// Without --lineage, an id may be a journal revision's, but `head` means that of app.
std::string lineage_to_edit(const RevisionOptions& options) {
    if (!options.lineage.empty()) {
        return options.lineage;
    }
    const revision::Name name = revision::parse_name(options.targets.front());
    if (revision::is_keyword(name.symbol) || name.symbol.empty() ||
        !revision::selects_journal(options)) {
        return revision::selects_only_journal(options) ? "journal" : "app";
    }
    const revision::LineageSet set = options.load_with_journal();
    return std::string(revision::to_string(set[revision::owners_of(set, name.text).front()].name));
}

void edit(const RevisionOptions& options) {
    RevisionOptions one = options;
    one.lineage = lineage_to_edit(options);
    const revision::LineageSet set = one.load_with_journal();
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

void add_edit_verb(Command& app, Context& context) {
    const auto options = std::make_shared<RevisionOptions>();
    Command* verb =
        add_revision_verb(app, context, "edit", "open a revision's file in $EDITOR", *options);
    verb->require_option("--dir");
    options->targets = {""};
    verb->add_option("revision", options->targets.front(), "id, id prefix, label, head")
        ->required();
    verb->footer({.examples = {"tapline-central edit head --dir migrations"}});
    verb->callback([options] { edit(*options); });
}

}  // namespace

void add_init_verbs(Command& app, Context& context) {
    const auto options = std::make_shared<InitOptions>();
    Command* verb = app.add_subcommand(
        "init", "create a directory for your own revision files, and remember it"
    );
    add_common_options(*verb, context);
    verb->add_option(
            "directory", options->directory, "the directory; it is created if it is missing"
    )
        ->required();
    verb->add_option(
            "--lineage",
            options->lineage,
            "journal: leave out the PostgreSQL revisions; default: so if the database keeps its "
            "Alembic"
    )
        ->one_of({"app", "journal"});
    verb->add_flag(
        "--existing", options->is_existing, "only remember a directory that has revisions"
    );
    verb->add_flag(
            "--record-only",
            options->only_records,
            "begin with the table of a bar that charges nobody; default: so if the database has it"
    )
        ->excludes("--lineage")
        ->excludes("--existing");
    verb->footer({.examples = {"tapline-central init migrations"}});
    verb->callback([&context, options] { init(context, *options); });
    add_edit_verb(app, context);
}

}  // namespace tapline::cli
