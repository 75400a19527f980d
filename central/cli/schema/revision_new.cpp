// revision and merge: they write a new revision file and change no database.
#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/draft_report.hpp"
#include "central/cli/schema/revision_column.hpp"
#include "central/cli/support/confirm.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/compat/blockers.hpp"
#include "central/schema/autogenerate/autogenerate.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/journal_merge.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/compose.hpp"
#include "common/revision/name.hpp"
#include "common/revision/retirement.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli {

namespace {

using revision::Destination;
using revision::NewRevision;

struct NewOptions : RevisionOptions {
    std::string message;
    std::vector<std::string> labels;
    std::vector<std::string> depends_on;
    std::vector<std::string> renames;
    std::string id;
    std::string phase;
    std::string irreversible;
    std::string sql_file;
    std::string downgrade_file;
    std::string from;
    std::string requires_central;
    std::string requires_journal;
    bool has_message = false;
    bool splice = false;
    bool autogenerate = false;
    bool accept_proposals = false;
    bool no_renames = false;
    ColumnRequest column;
};

using SharedNewOptions = std::shared_ptr<NewOptions>;

revision::Phase parse_phase(const std::string& text) {
    for (const auto phase :
         {revision::Phase::expand, revision::Phase::migrate, revision::Phase::contract}) {
        if (text == revision::to_string(phase)) {
            return phase;
        }
    }
    throw Error(
        ErrorKind::usage,
        "unknown_phase",
        fmt::format("there is no phase '{}'", text),
        "write --phase expand, migrate or contract"
    );
}

void check_labels(const std::vector<std::string>& labels) {
    for (const std::string& label : labels) {
        if (!revision::is_branch_label(label)) {
            throw Error(
                ErrorKind::usage,
                "bad_label",
                fmt::format("'{}' can't be a branch label", label),
                "a label is 1 to 64 characters from 0-9 A-Z a-z _ . -, and not head, heads or base"
            );
        }
    }
}

void check_lineage_options(const NewOptions& options, bool is_journal) {
    const bool drafts = options.autogenerate || !options.from.empty();
    const char* problem = nullptr;
    if (is_journal && drafts) {
        problem = "--autogenerate and --from-schema work only for PostgreSQL; use --upgrade-sql";
    } else if (!drafts && (options.accept_proposals || options.no_renames || !options.renames.empty())) {
        problem =
            "--accept-proposals, --rename and --no-renames need --autogenerate or --from-schema";
    } else if (!is_journal && !options.requires_central.empty()) {
        problem = "--requires-central needs --lineage journal";
    } else if (!options.requires_journal.empty() && (is_journal || drafts || options.phase != "contract")) {
        problem =
            "--requires-journal needs --phase contract, in a PostgreSQL revision that isn't "
            "drafted";
    }
    if (problem != nullptr) {
        throw Error(ErrorKind::usage, "usage", problem, "see `tapline-central revision --help`");
    }
}

/// A header needs the full id, but the option also takes `head` or a prefix. Any other name is
/// kept, and validated with the new file.
std::string required_id(const revision::Lineage& lineage, const std::string& name) {
    const bool is_prefix =
        std::ranges::any_of(lineage.revisions(), [&](const revision::Revision& each) {
            return each.id.starts_with(name);
        });
    if (name != "head" && !is_prefix) {
        return name;
    }
    return revision::lookup_one(lineage, revision::parse_name(name)).value_or(name);
}

NewRevision draft(const NewOptions& options, const Destination& destination) {
    check_labels(options.labels);
    const bool is_journal = destination.name == revision::LineageName::journal;
    check_lineage_options(options, is_journal);
    NewRevision fresh;
    fresh.dialect = is_journal ? revision::Dialect::sqlite : revision::Dialect::postgres;
    if (!options.requires_central.empty()) {
        const auto app = revision::load_lineages({destination.root, revision::LineageName::app});
        fresh.requires_central = required_id(app.front().lineage, options.requires_central);
    }
    if (!options.requires_journal.empty()) {
        const auto journal = revision::read_user_revisions(destination.root);
        fresh.requires_journal = required_id(journal.lineage, options.requires_journal);
    }
    fresh.id = options.id.empty() ? revision::random_revision_id(destination.lineage) : options.id;
    fresh.revises = revision::parents_for(destination.lineage, options.targets, options.splice);
    fresh.message = options.message;
    fresh.branch_labels = options.labels;
    fresh.depends_on = revision::dependencies_for(
        destination.lineage, options.depends_on, destination.dependency_ids
    );
    fresh.create_date = format_utc(SystemClock().now_utc()).substr(0, 10);
    fresh.phase = options.phase.empty() ? revision::Phase::expand : parse_phase(options.phase);
    if (!options.irreversible.empty()) {
        fresh.irreversible = options.irreversible;
    }
    if (!options.sql_file.empty()) {
        fresh.sql = revision::read_input(options.sql_file, revision::max_file_bytes);
    }
    if (!options.downgrade_file.empty()) {
        fresh.downgrade_sql =
            revision::read_input(options.downgrade_file, revision::max_file_bytes);
    }
    return fresh;
}

nlohmann::ordered_json described(
    const Destination& destination, const NewRevision& fresh, const std::string& path
) {
    return {
        {"id", fresh.id},
        {"revises", fresh.revises},
        {"labels", fresh.branch_labels},
        {"depends_on", fresh.depends_on},
        {"phase", revision::to_string(fresh.phase)},
        {"message", fresh.message},
        {"lineage", revision::to_string(destination.name)},
        {"file", path}};
}

void write(const Context& context, const Destination& destination, const NewRevision& fresh) {
    const revision::SourceFile file = revision::compose(fresh);
    revision::write_revisions(destination, {file});
    const std::string path = (destination.directory / file.name).string();
    print(context, described(destination, fresh, path), path + "\n");
}

draft::RenameAnswer ask_about_rename(const draft::RenamePair& pair) {
    const std::optional<bool> answer = ask_yes_or_no(fmt::format(
        "Was {} renamed to {}? [y/n, or Enter to decide later]",
        pair.removed.description(),
        pair.added.description()
    ));
    if (!answer) {
        return draft::RenameAnswer::undecided;
    }
    return *answer ? draft::RenameAnswer::yes : draft::RenameAnswer::no;
}

void draft_and_write(
    const Context& context, const NewOptions& options, const Destination& destination
) {
    if (!options.sql_file.empty() || !options.downgrade_file.empty() ||
        !options.irreversible.empty()) {
        throw Error(
            ErrorKind::usage,
            "autogenerate",
            "--autogenerate and --from-schema write the SQL, so you can't supply your own",
            "leave --upgrade-sql, --downgrade-sql and --irreversible out, and edit the file "
            "afterwards"
        );
    }
    draft::AutogenerateInput input{
        destination,
        options.from,
        draft(options, destination),
        !options.id.empty(),
        options.accept_proposals,
        {options.renames, !options.no_renames},
        options.phase.empty()};
    if (!context.json && options.from != "-" && runs_at_terminal()) {
        input.renames.ask = [&options](const draft::RenamePair& pair, draft::Consent needs) {
            return options.accept_proposals && needs == draft::Consent::flag
                       ? draft::RenameAnswer::undecided
                       : ask_about_rename(pair);
        };
    }
    std::optional<pg::PrivateServer> server;
    const pg::ConnectOptions connect =
        options.from.empty() ? context.connect_options() : server_or_private(context, server);
    input.is_private_server = server.has_value();
    const draft::Autogenerated result = draft::autogenerate(input, connect);
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    for (const draft::DraftedRevision& each : result.revisions) {
        const std::string path = (destination.directory / each.file.file.name).string();
        list.push_back(described(destination, each.file.revision, path));
    }
    std::string text = draft_text(result, destination.directory);
    if (options.from.empty() && !result.revisions.empty()) {
        text += fmt::format(
            "this database has these changes already, so don't upgrade it. When the draft is "
            "final, run `tapline-central stamp {}{}`\n",
            result.revisions.back().file.revision.id,
            revision::directory_option(options.directory)
        );
    }
    print(context, draft_json(result, std::move(list)), text);
}

/// Returns whether nothing else is left to merge.
bool merge_journal(const Context& context, const NewOptions& options) {
    const bool only_journal = revision::selects_only_journal(options);
    if (options.show_steps || options.directory.empty() || !revision::selects_journal(options) ||
        (!only_journal && !std::ranges::contains(options.targets, "heads"))) {
        return false;
    }
    std::vector<std::string> files;
    auto session = connect_if_possible(context, "which branch the devices have");
    revision::PublishedRevisions published;
    if (session) {
        published.ids = compat::published_revisions(*session);
        published.is_dev = access::environment_of(*session).environment == access::Environment::dev;
    }
    for (const auto& moved :
         revision::chain_journal_branches(options.directory, options.targets, published)) {
        files.push_back(std::filesystem::path(options.directory) / "journal" / moved.file);
        std::cerr << fmt::format(
            "{0} now follows {1}. If the bar's devices already have {2}, restore that file and "
            "name its branch first: merge --lineage journal {2} {1}\n",
            moved.file,
            moved.revises.front(),
            moved.id
        );
    }
    const revision::Lineage app =
        only_journal ? revision::Lineage() : revision::find_destination(options).lineage;
    if (files.empty() || revision::main_heads(app, app.heads()).size() > 1) {
        return false;
    }
    print(context, {{"files", files}}, joined(files, "\n") + "\n");
    return true;
}

void merge(const Context& context, NewOptions& options) {
    if (merge_journal(context, options)) {
        return;
    }
    const Destination destination = revision::find_destination(options);
    if (options.show_steps) {
        const std::vector<std::string> revises =
            revision::parents_for(destination.lineage, options.targets, false);
        print(context, {{"revises", revises}}, fmt::format("merges {}\n", joined(revises)));
        return;
    }
    NewRevision fresh = draft(options, destination);
    if (fresh.revises.empty()) {
        throw Error(
            ErrorKind::usage,
            "not_a_head",
            fmt::format("{} names no revision to merge", joined(options.targets, " ")),
            "name the heads, or write 'heads'"
        );
    }
    if (fresh.revises.size() == 1 && std::ranges::contains(options.targets, "heads")) {
        print(context, {{"files", std::vector<std::string>()}}, "there is nothing to merge\n");
        return;
    }
    if (fresh.message.empty()) {
        fresh.message = fmt::format("merge {}", joined(fresh.revises, " and "));
    }
    write(context, destination, fresh);
}

Command* add_new_verb(
    Command& app,
    Context& context,
    const char* name,
    const char* help,
    const SharedNewOptions& options
) {
    Command* verb = add_revision_verb(app, context, name, help, *options);
    const auto take_message = [options](const std::string& text) {
        options->message = text;
        options->has_message = true;
    };
    verb->add_option_function("-m,--message", take_message, "a short description of the revision");
    verb->add_option("--branch-label", options->labels, "a name for the branch; may be repeated")
        ->type_name("LABEL")
        ->one_value_per_use();
    verb->add_option("--rev-id", options->id, "the revision id; default: 12 random hex digits")
        ->type_name("ID");
    return verb;
}

void add_draft_options(Command& command, NewOptions& options) {
    command.add_flag(
        "--autogenerate",
        options.autogenerate,
        "draft it from the difference between the database and the head"
    );
    command.add_option("--from-schema", options.from, "draft from this SQL file; - is stdin")
        ->type_name("FILE");
    command.add_flag(
        "--accept-proposals",
        options.accept_proposals,
        "draft: write out the proposed drops, conversions and evident renames"
    );
    command
        .add_option(
            "--rename",
            options.renames,
            "draft: a renamed table, type, TABLE.COLUMN or TYPE.VALUE; may be repeated"
        )
        ->type_name("OLD=NEW")
        ->one_value_per_use();
    command.add_flag(
        "--no-renames",
        options.no_renames,
        "draft: drop and create what looks renamed, except for --rename"
    );
}

void add_column_options(Command& command, ColumnRequest& column) {
    Option* add = command
                      .add_option_function(
                          "--add-column",
                          [&column](const std::string& text) { column.add = text; },
                          "add a value of a pour to both databases"
                      )
                      ->type_name("NAME:TYPE");
    Option* drop = command
                       .add_option_function(
                           "--drop-column",
                           [&column](const std::string& text) { column.drop = text; },
                           "retire such a value in both databases"
                       )
                       ->type_name("NAME")
                       ->excludes(add);
    for (const char* other :
         {"--lineage",
          "--rev-id",
          "--branch-label",
          "--head",
          "--depends-on",
          "--phase",
          "--upgrade-sql",
          "--downgrade-sql",
          "--irreversible",
          "--requires-journal",
          "--autogenerate",
          "--from-schema",
          "--rename"}) {
        add->excludes(other);
        drop->excludes(other);
    }
}

void write_new_revision(const Context& context, NewOptions& options) {
    if (ColumnRequest& column = options.column; column.add || column.drop) {
        column.directory = options.directory;
        column.message = options.message;
        column.alembic_revision = options.requires_central;
        write_column_revisions(context, column);
        return;
    }
    if (!options.has_message) {
        throw Error(
            ErrorKind::usage,
            "usage",
            "--message is required",
            "see `tapline-central revision --help`"
        );
    }
    const Destination destination = revision::find_destination(options);
    if (options.autogenerate || !options.from.empty()) {
        draft_and_write(context, options, destination);
    } else {
        write(context, destination, draft(options, destination));
    }
}

void add_revision_verb_itself(Command& app, Context& context) {
    const auto options = std::make_shared<NewOptions>();
    Command* verb = add_new_verb(app, context, "revision", "write a new revision file", options);
    options->targets = {"head"};
    verb->add_option("--head", options->targets, "the parent revision: an id, label@head, base")
        ->type_name("HEAD")
        ->one_value_per_use();
    verb->add_option(
            "--depends-on",
            options->depends_on,
            "a revision that must be applied first; may be repeated"
    )
        ->type_name("ID")
        ->one_value_per_use();
    verb->add_flag("--splice", options->splice, "allow a --head that already has children");
    verb->add_option("--phase", options->phase, "expand, migrate or contract")->type_name("PHASE");
    verb->add_option(
            "--upgrade-sql",
            options->sql_file,
            "SQL of the upgrade, or of both sections; - is stdin"
    )
        ->type_name("FILE");
    verb->add_option("--downgrade-sql", options->downgrade_file, "SQL of the downgrade")
        ->type_name("FILE");
    verb->add_option(
            "--irreversible", options->irreversible, "the reason why the revision has no downgrade"
    )
        ->type_name("WHY");
    verb->add_option(
            "--requires-central",
            options->requires_central,
            "journal: the PostgreSQL revision to wait for"
    )
        ->type_name("ID");
    verb->add_option(
            "--requires-journal",
            options->requires_journal,
            "contract: the journal revision to wait for"
    )
        ->type_name("ID");
    add_draft_options(*verb, *options);
    add_column_options(*verb, options->column);
    add_database_options(*verb, context);
    verb->footer(
        {.examples =
             {"tapline-central revision -m \"add a tip column\"",
              "tapline-central revision --add-column glass:text",
              "tapline-central revision -m \"what I tried\" --autogenerate",
              "tapline-central revision -m \"the new schema\" --from-schema schema.sql",
              "tapline-central revision -m \"visits begin\" --head base --branch-label visits",
              "tapline-central revision -m \"tips\" --upgrade-sql tips.sql --dir DIR",
              "tapline-central revision -m \"add glass\" --lineage journal --dir DIR"}}
    );
    verb->callback([&context, options] { write_new_revision(context, *options); });
}

void add_merge_verb(Command& app, Context& context) {
    const auto options = std::make_shared<NewOptions>();
    Command* verb = add_new_verb(
        app, context, "merge", "write a revision that joins heads and changes nothing", options
    );
    verb->add_option(
            "revisions",
            options->targets,
            "the revisions to merge; the word 'heads' means all heads"
    )
        ->required();
    verb->add_flag(
        "--show-steps", options->show_steps, "print the revisions to merge without writing a file"
    );
    add_database_options(*verb, context);
    verb->footer({.examples = {"tapline-central merge heads -m \"visits and tips\""}});
    verb->callback([&context, options] { merge(context, *options); });
}

}  // namespace

void add_new_verbs(Command& app, Context& context) {
    add_revision_verb_itself(app, context);
    add_merge_verb(app, context);
}

}  // namespace tapline::cli
