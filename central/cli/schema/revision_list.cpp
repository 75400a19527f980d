// current, history, heads, bases, branches, show: what there is, without changing anything. All but
// current need no database unless asked to mark or begin at what is applied.
#include <algorithm>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/schema/revision_entries.hpp"
#include "central/cli/schema/revision_text.hpp"
#include "central/cli/support/pending_journals.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/schema/migration/version_mismatch.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/range.hpp"
#include "common/revision/resolve.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

using revision::AppliedHeads;
using revision::LineageSet;
using Ids = std::vector<std::string>;

struct ListOptions : RevisionOptions {
    std::string range;
    bool mark_current = false;
    bool resolve_dependencies = false;
};

using SharedListOptions = std::shared_ptr<ListOptions>;

void add_entries(
    std::vector<Entry>& entries,
    const revision::DatabaseLineage& one,
    const Ids& ids,
    const Ids& rows
) {
    for (const std::string& id : ids) {
        entries.push_back({&one, &one.lineage.at(id), std::ranges::contains(rows, id)});
    }
}

void print_entries(
    const Context& context, const std::vector<Entry>& entries, const EntryStyle& style
) {
    print(context, entries_json(entries, style), entries_text(entries, style));
}

void history(const Context& context, const ListOptions& options) {
    const auto range = revision::split_range(options.range.empty() ? ":" : options.range);
    if (!range) {
        throw Error(
            ErrorKind::usage,
            "bad_range",
            "'" + options.range + "' has no colon",
            "a range is FROM:TO, FROM: or :TO"
        );
    }
    // Each device has its own current journal revision, so only PostgreSQL's can be shown.
    const bool needs_current =
        options.mark_current || range->from == "current" || range->to == "current";
    const LineageSet set = needs_current ? options.load() : options.load_with_journal();
    AppliedHeads rows(set.size());
    if (needs_current) {
        rows = applied_heads(context, options, set);
    }
    const std::vector<std::size_t> from = revision::lineages_in_range(set, range->from);
    const std::vector<std::size_t> to = revision::lineages_in_range(set, range->to);
    std::vector<Entry> entries;
    for (std::size_t i = set.size(); i-- > 0;) {
        if (std::ranges::contains(from, i) && std::ranges::contains(to, i)) {
            add_entries(entries, set[i], list_range(set[i].lineage, rows[i], *range), rows[i]);
        }
    }
    // Ours are listed if they are all that was asked for, or known to be pending.
    const auto is_ours = [](const Entry& entry) {
        return entry.lineage->name == revision::LineageName::tapline;
    };
    if (!context.json && !std::ranges::all_of(entries, is_ours)) {
        revision::IdSet applied;
        for (std::size_t i = 0; i < set.size(); ++i) {
            applied.merge(revision::applied_with_files(set[i].lineage, rows[i]));
        }
        std::erase_if(entries, [&](const Entry& entry) {
            return is_ours(entry) && (!needs_current || applied.contains(entry.revision->id));
        });
    }
    print_entries(context, entries, {options.verbose, options.mark_current, false});
}

/// Those that select names, in each lineage.
template <typename Select>
void list_revisions(
    const Context& context, const ListOptions& options, bool children, Select select
) {
    const LineageSet set = options.current ? options.load() : options.load_with_journal();
    AppliedHeads rows(set.size());
    if (options.current) {
        rows = applied_heads(context, options, set);
    }
    std::vector<Entry> entries;
    for (std::size_t i = 0; i < set.size(); ++i) {
        add_entries(entries, set[i], select(set[i].lineage), rows[i]);
    }
    print_entries(context, entries, {options.verbose, options.current.has_value(), children});
}

Ids branch_points(const revision::Lineage& lineage) {
    Ids found;
    for (const revision::Revision& each : lineage.revisions()) {
        if (lineage.children(each.id).size() > 1) {
            found.push_back(each.id);
        }
    }
    return found;
}

void show_revisions(const Context& context, const ListOptions& options) {
    const LineageSet set = std::ranges::contains(options.targets, "current")
                               ? options.load()
                               : options.load_with_journal();
    std::vector<Entry> entries;
    for (const std::string& target : options.targets) {
        if (target == "current") {
            const AppliedHeads rows = applied_heads(context, options, set);
            for (std::size_t i = 0; i < set.size(); ++i) {
                (void)applied_set(set[i].lineage, rows[i]);
                add_entries(entries, set[i], rows[i], rows[i]);
            }
            continue;
        }
        for (const std::size_t index : revision::owners_of(set, target)) {
            add_entries(entries, set[index], resolve(set[index].lineage, target), {});
        }
    }
    print_entries(context, entries, {true, false, true});
}

Command* add_list_verb(
    Command& app,
    Context& context,
    const char* name,
    const char* help,
    const SharedListOptions& options
) {
    Command* verb = add_revision_verb(app, context, name, help, *options);
    add_current_option(*verb, *options);
    return verb;
}

/// A revision that commits in pieces and was cut off: the version rows say nothing of it.
void tell_half_done(
    Context& context, const LineageSet& set, nlohmann::ordered_json& json, std::string& text
) {
    pg::Session session(context.connect_options());
    revision::HalfDoneLedger ledger(session);
    for (const revision::DatabaseLineage& one : set) {
        for (const revision::HalfDone& half : ledger.all(one.name)) {
            json["half_done"].push_back(
                {{"lineage", revision::to_string(one.name)},
                 {"id", half.id},
                 {"direction", revision::to_string(half.direction)},
                 {"pieces_done", half.pieces},
                 {"began_at", half.began_at}}
            );
            text += fmt::format(
                "the {} of {} began at {} and is unfinished; repeat the interrupted command to "
                "resume it\n",
                revision::to_string(half.direction),
                half.id,
                half.began_at
            );
            context.exit_code = 1;
        }
    }
}

nlohmann::ordered_json mismatch_json(const migration::Mismatch& mismatch) {
    using Json = nlohmann::ordered_json;
    return {
        {"state", to_string(mismatch.state)},
        {"message", mismatch.message},
        {"command", mismatch.command.empty() ? Json(nullptr) : Json(mismatch.command)},
        {"files_first", mismatch.files_first}};
}

void add_current_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb =
        add_list_verb(app, context, "current", "show the database's current revisions", options);
    add_database_options(*verb, context);
    verb->add_flag(
        "-v,--verbose", options->verbose, "also show the file, the message and dependent revisions"
    );
    verb->callback([&context, options] {
        const LineageSet set = options->load_for(context);
        const AppliedHeads applied = applied_heads(context, *options, set);
        nlohmann::ordered_json json = current_json(set, applied);
        std::string text = current_text(set, applied, options->verbose);
        if (!options->current) {
            if (const auto mismatch =
                    migration::find_mismatch(options->scope(context), set, applied)) {
                json["trouble"] = mismatch_json(*mismatch);
                text += mismatch->message + '\n';
                text += mismatch->advice.empty() ? "" : mismatch->advice + '\n';
                context.exit_code = 1;
            }
            tell_half_done(context, set, json, text);
            pg::Session session(context.connect_options());
            if (!options->only() && !options->root() && revision::keeps_alembic(session)) {
                const auto heads = revision::Ledger(session).heads(revision::LineageName::app);
                json["alembic"] = heads;
                text += fmt::format("the bar's own Alembic is at {}\n", printable(joined(heads)));
            }
            if (options->lineage.empty()) {
                const PendingJournals pending = read_pending_journals(session, options->directory);
                json["pending_journal_revisions"] = pending.messages;
                text += pending.text.empty() ? "" : pending.text + '\n';
            }
        }
        print(context, json, text);
    });
}

void add_history_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb =
        add_list_verb(app, context, "history", "list the revisions, newest first", options);
    add_database_options(*verb, context);
    verb->add_option("-r,--rev-range", options->range, "FROM and TO may each be empty or 'current'")
        ->type_name("FROM:TO");
    verb->add_flag("-v,--verbose", options->verbose, "show all headers and the file");
    verb->add_flag("-i,--indicate-current", options->mark_current, "mark the current revisions");
    verb->footer(
        {.examples =
             {"tapline-central history",
              "tapline-central history -r current: -i",
              "tapline-central history -r -3:head --lineage app",
              "tapline-central history --lineage tapline"}}
    );
    verb->callback([&context, options] { history(context, *options); });
}

void add_heads_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb =
        add_list_verb(app, context, "heads", "list the revisions that have no children", options);
    verb->add_flag("-v,--verbose", options->verbose, "show all headers and the file");
    verb->add_flag(
        "--resolve-dependencies",
        options->resolve_dependencies,
        "omit heads that another revision depends on"
    );
    verb->callback([&context, options] {
        list_revisions(context, *options, false, [&](const revision::Lineage& lineage) {
            return options->resolve_dependencies ? lineage.real_heads() : lineage.heads();
        });
    });
}

void add_bases_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb =
        add_list_verb(app, context, "bases", "list the revisions that have no parent", options);
    verb->add_flag("-v,--verbose", options->verbose, "show all headers and the file");
    verb->callback([&context, options] {
        list_revisions(context, *options, false, [](const revision::Lineage& lineage) {
            return lineage.bases();
        });
    });
}

void add_branches_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb = add_list_verb(
        app, context, "branches", "list the branch points and their children", options
    );
    verb->add_flag("-v,--verbose", options->verbose, "show all headers and the file");
    verb->callback([&context, options] { list_revisions(context, *options, true, branch_points); });
}

void add_show_verb(Command& app, Context& context) {
    const auto options = std::make_shared<ListOptions>();
    Command* verb = add_list_verb(app, context, "show", "show the details of revisions", options);
    add_database_options(*verb, context);
    verb->add_option("revision", options->targets, "ids, labels, head, heads, label@…, current")
        ->required();
    verb->footer({.examples = {"tapline-central show head", "tapline-central show 0001"}});
    verb->callback([&context, options] { show_revisions(context, *options); });
}

}  // namespace

void add_list_verbs(Command& app, Context& context) {
    add_current_verb(app, context);
    add_history_verb(app, context);
    add_heads_verb(app, context);
    add_bases_verb(app, context);
    add_branches_verb(app, context);
    add_show_verb(app, context);
}

}  // namespace tapline::cli
