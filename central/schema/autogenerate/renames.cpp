#include "central/schema/autogenerate/renames.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::draft {

namespace {

std::string rename_sql(const ObjectId& old, const ObjectId& fresh) {
    const std::string alter = fmt::format("ALTER {} {}", upper_case(old.kind()), old.sql());
    if (!old.part_kind().empty()) {
        return fmt::format(
            "{} RENAME {} {} TO {};",
            alter,
            upper_case(old.part_kind()),
            identifier(old.part()),
            identifier(fresh.part())
        );
    }
    if (old.schema() == fresh.schema()) {
        return fmt::format("{} RENAME TO {};", alter, identifier(fresh.name()));
    }
    const ObjectId moved(old.kind() + " " + catalog::qualified(fresh.schema(), old.name()));
    return fmt::format("{} SET SCHEMA {};", alter, identifier(fresh.schema())) +
           (old.name() == fresh.name() ? "" : "\n" + rename_sql(moved, fresh));
}

std::string rename_sql(const Renamable& old, const Renamable& fresh) {
    return old.literal.empty() ? rename_sql(old.node.object, fresh.node.object)
                               : fmt::format(
                                     "ALTER TYPE {} RENAME VALUE {} TO {};",
                                     old.node.object.sql(),
                                     old.literal,
                                     fresh.literal
                                 );
}

bool path_ends_with(std::string path, std::string typed) {
    for (std::string* text : {&path, &typed}) {
        std::erase_if(*text, [](char c) { return c == '"' || c == '\''; });
    }
    return ('.' + path).ends_with('.' + typed);
}

std::string rename_option(const RenamePair& pair) {
    const bool moves = pair.removed.container != pair.added.container;
    const std::string text =
        pair.removed.path() + '=' + (moves ? pair.added.path() : pair.added.name);
    return "--rename " + in_shell_quotes(text);
}

[[noreturn]] void refuse_rename(const std::string& stated, const std::string& why) {
    throw Error(
        ErrorKind::usage,
        "bad_rename",
        fmt::format("--rename {}: {}", stated, why),
        "write OLD=NEW for a table or type, TABLE.OLD=NEW for a column, or TYPE.OLD=NEW for a "
        "value. If NEW is still taken, free it in an earlier draft"
    );
}

/// Each kind's renames can make the shapes of the next equal.
constexpr Kind renaming_order[] = {Kind::type, Kind::table, Kind::sequence, Kind::column};

class RenameFinder {
  public:
    /// `from` may change between rounds.
    RenameFinder(const Schema& from, const Schema& to, const RenameOptions& options)
        : from_(from), to_(to), options_(options), pending_(options.stated) {}

    /// No pair is returned twice, so the rounds come to an end.
    std::vector<Rename> next_round() {
        std::erase_if(pending_, [this](const std::string& stated) { return add_stated(stated); });
        if (options_.guesses && renames_.empty()) {
            const std::vector<RenamePair> pairs = likely_pairs(from_, to_);
            for (const Kind kind : renaming_order) {
                if (renames_.empty()) {
                    add_guesses(pairs, kind);
                }
            }
        }
        if (renames_.empty() && (options_.guesses || !options_.stated.empty())) {
            add_dataless();
        }
        if (renames_.empty() && !pending_.empty()) {
            refuse_rename(
                pending_.front(), "the revisions must have OLD, and only the wanted schema NEW"
            );
        }
        return std::exchange(renames_, {});
    }

    std::vector<Rename> all_of_same_shape() {
        names_option_ = false;
        std::vector<RenamePair> pairs = likely_pairs(from_, to_);
        std::erase_if(pairs, [](const RenamePair& pair) { return !pair.has_same_shape; });
        for (const Kind kind : renaming_order) {
            add_guesses(pairs, kind);
        }
        add_dataless();
        return std::move(renames_);
    }

  private:
    /// A column's table may be given by its old or its new name.
    [[nodiscard]] std::vector<Renamable> named(std::vector<Renamable> all, const std::string& typed)
        const {
        std::erase_if(all, [&](const Renamable& each) {
            const auto former = former_paths_.find(each.container);
            return !path_ends_with(each.path(), typed) &&
                   (former == former_paths_.end() ||
                    !path_ends_with(former->second + '.' + each.name, typed));
        });
        return all;
    }

    bool add_stated(const std::string& stated) {
        const std::size_t equals = stated.find('=');
        if (equals == std::string::npos) {
            refuse_rename(stated, "the = is missing");
        }
        std::vector<RenamePair> pairs;
        std::vector<std::string> choices;
        const auto added = named(renamables(to_, from_), stated.substr(equals + 1));
        for (const Renamable& old : named(renamables(from_), stated.substr(0, equals))) {
            for (const Renamable& fresh : added) {
                if (old.can_become(fresh)) {
                    pairs.push_back({old, fresh});
                    choices.push_back(rename_option(pairs.back()));
                }
            }
        }
        if (pairs.size() > 1) {
            refuse_rename(stated, "it could mean " + first_few(choices, 3));
        }
        if (!pairs.empty()) {
            add(pairs.front(), Consent::given);
        }
        return !pairs.empty();
    }

    void add_guesses(std::vector<RenamePair> pairs, Kind kind) {
        std::erase_if(pairs, [kind](const auto& pair) { return pair.removed.node.kind != kind; });
        while (!pairs.empty()) {
            const RenamePair best = pairs.front();
            pairs.erase(pairs.begin());
            if (!is_first_offer(best)) {
                continue;
            }
            const bool is_evident = best.has_same_shape && best.names == NameLikeness::equivalent &&
                                    std::ranges::none_of(pairs, [&best](const RenamePair& pair) {
                                        return pair.competes_with(best) && pair.names == best.names;
                                    });
            const Consent needs = is_evident ? Consent::flag : Consent::answer;
            const auto answer = options_.ask ? options_.ask(best, needs) : RenameAnswer::undecided;
            if (answer == RenameAnswer::no) {
                continue;
            }
            add(best, answer == RenameAnswer::yes ? Consent::given : needs);
            name_other_candidates(renames_.back(), best, pairs);
            std::erase_if(pairs, [&best](const auto& pair) { return pair.competes_with(best); });
        }
    }

    static void name_other_candidates(
        Rename& rename, const RenamePair& best, const std::vector<RenamePair>& pairs
    ) {
        std::vector<std::string> others;
        for (const RenamePair& pair : pairs) {
            if (rename.step.consent == Consent::answer && pair.competes_with(best)) {
                const Renamable& other = pair.removed == best.removed ? pair.added : pair.removed;
                others.push_back(other.description());
                rename.tied.insert(other.node.object);
            }
        }
        rename.step.decision += others.empty() ? "" : ". Other candidates: " + first_few(others, 5);
    }

    using ByShape = std::map<std::string, std::vector<Node>>;

    static ByShape dataless_only_in(const Schema& schema, const Schema& other) {
        ByShape nodes;
        for (const auto& [name, object] : schema.objects) {
            if (!other.has(name) && !holds_data(schema, node_of(schema, name))) {
                nodes[rename_shape(schema, node_of(schema, name))].push_back(node_of(schema, name));
            }
        }
        nodes.erase("");
        return nodes;
    }

    /// Indexes, constraints and the sequences of columns need no decision.
    void add_dataless() {
        ByShape added = dataless_only_in(to_, from_);
        for (const auto& [shape, removed] : dataless_only_in(from_, to_)) {
            for (std::size_t i = 0; i < std::min(removed.size(), added[shape].size()); ++i) {
                const RenamePair pair{{removed[i], "", ""}, {added[shape][i], "", ""}};
                if (is_first_offer(pair)) {
                    add(pair, Consent::flag);
                    renames_.back().step.decision.clear();
                }
            }
        }
    }

    bool is_first_offer(const RenamePair& pair) {
        return offered_.insert(rename_sql(pair.removed, pair.added)).second;
    }

    void add(const RenamePair& pair, Consent consent) {
        const Node& node = pair.removed.node;
        const std::string home = pair.added.node.object.schema();
        const ObjectId schema("schema " + catalog::quoted(home));
        if (to_.has(schema) && !from_.has(schema) && offered_.insert(schema).second) {
            const std::string rest = fmt::format(" SCHEMA {};", identifier(home));
            renames_.push_back(
                {{schema, Kind::schema, Action::create, "CREATE" + rest}, "DROP" + rest}
            );
        }
        Step step{node.object, node.kind, Action::alter, rename_sql(pair.removed, pair.added)};
        step.renamed_to = pair.added.node.object;
        const ObjectId& container = from_.at(node.object).of;
        step.uses = {container, from_.at(container).of};
        step.consent = consent;
        step.decision = fmt::format(
            "the wanted schema has {} instead{}: a rename keeps the data, but breaks clients that "
            "use the old name",
            pair.added.description(),
            pair.removed.literal.empty() ? "" : " of " + pair.removed.literal
        );
        if (consent == Consent::answer && names_option_) {
            step.decision +=
                ". If it is one, say " + rename_option(pair) + "; if not, --no-renames";
        }
        former_paths_[pair.added.path()] = pair.removed.path();
        renames_.push_back({std::move(step), rename_sql(pair.added, pair.removed)});
    }

    const Schema& from_;
    const Schema& to_;
    const RenameOptions& options_;
    std::vector<std::string> pending_;
    bool names_option_ = true;
    std::set<std::string> offered_;
    std::map<std::string, std::string> former_paths_;
    std::vector<Rename> renames_;
};

bool is_or_belongs_to(const Schema& schema, const ObjectId& object, const ObjectId& container) {
    return !object.empty() &&
           (object == container || is_or_belongs_to(schema, schema.at(object).of, container));
}

}  // namespace

Renamed find_renames(
    const Schema& from, const Schema& to, const RenameOptions& options, const ApplyRenames& apply
) {
    Renamed result{from};
    RenameFinder finder(result.schema, to, options);
    for (auto round = finder.next_round(); !round.empty(); round = finder.next_round()) {
        result.schema = apply(round);
        result.renames.insert(result.renames.end(), round.begin(), round.end());
    }
    return result;
}

Renamed assume_renames(const Schema& from, const Schema& to) {
    Renamed result{from, RenameFinder(from, to, {}).all_of_same_shape()};
    for (const Rename& rename : result.renames) {
        const Step& step = rename.step;
        std::erase_if(result.schema.objects, [&](const auto& each) {
            return is_or_belongs_to(from, each.first, step.object);
        });
        for (const auto& [name, object] : to.objects) {
            if (name == step.object || is_or_belongs_to(to, name, step.renamed_to)) {
                result.schema.objects[name] = object;
            }
        }
    }
    return result;
}

}  // namespace tapline::draft
