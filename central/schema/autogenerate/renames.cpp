#include "central/schema/autogenerate/renames.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

bool is_movable(const Schema& schema, const Node& node) {
    return schema.at(node.object).of.empty() &&
           (node.kind == Kind::table || node.kind == Kind::sequence || node.kind == Kind::type);
}

/// What must be equal for a move to another schema, or "" if the object isn't a candidate.
std::string move_shape(const Schema& schema, const Node& node) {
    const Word word = read_word(node.object);
    return is_movable(schema, node) ? word.kind + " " + word.name : "";
}

/// What must be equal for a rename, or "" if the object isn't a candidate.
std::string rename_shape(const Schema& schema, const Node& node) {
    const Word word = read_word(node.object);
    const catalog::Object& object = schema.at(node.object);
    if (!object.follows.empty() && node.kind != Kind::index) {
        return {};
    }
    ObjectNames shape;
    const std::string definition = schema.value(node.object, "definition");
    if (node.kind == Kind::table) {
        for (const std::string& column : schema.columns_of(node.object)) {
            shape.insert(read_word(column).part + " " + schema.value(column, "type"));
        }
    } else if (word.kind == "index") {
        // The index's name stands between these two keywords.
        const std::size_t table = std::min(find_keyword(definition, "ON"), definition.size());
        shape.insert(
            definition.substr(0, find_keyword(definition, "INDEX")) + definition.substr(table)
        );
    } else if (word.part_kind == "constraint") {
        shape.insert(definition);
    } else if (word.kind == "sequence") {
        shape.insert(schema.value(node.object, "increment"));
    } else if (node.kind == Kind::column) {
        shape.insert(schema.value(node.object, "type"));
    } else if (object.attributes.contains("values")) {
        shape.insert(object.attributes.at("values"));
    }
    if (shape.empty()) {
        return {};
    }
    for (const char* attribute : {"generated", "identity", "partition key", "partition bound"}) {
        shape.insert(schema.value(node.object, attribute));
    }
    return joined({word.kind, word.schema, object.of, joined(shape, "\n")}, "\n");
}

std::string rename_sql(const Word& old, const Word& fresh) {
    const std::string alter = fmt::format("ALTER {} {}", upper_case(old.kind), old.sql());
    if (!old.part_kind.empty()) {
        return fmt::format(
            "{} RENAME {} {} TO {};",
            alter,
            upper_case(old.part_kind),
            identifier(old.part),
            identifier(fresh.part)
        );
    }
    return old.schema == fresh.schema
               ? fmt::format("{} RENAME TO {};", alter, identifier(fresh.name))
               : fmt::format("{} SET SCHEMA {};", alter, identifier(fresh.schema));
}

/// The length of the longest common substring of two objects' own names.
std::size_t name_similarity(const Word& old, const Word& fresh) {
    const std::string& left = old.part.empty() ? old.name : old.part;
    const std::string& right = fresh.part.empty() ? fresh.name : fresh.part;
    std::size_t length = 0;
    for (std::size_t start = 0; start + length < left.size();) {
        if (right.find(left.substr(start, length + 1)) == std::string::npos) {
            ++start;
        } else {
            ++length;
        }
    }
    return length;
}

struct NamePair {
    std::string removed;
    std::string added;
    std::size_t similarity = 0;

    [[nodiscard]] bool competes_with(const NamePair& other) const {
        return removed == other.removed || added == other.added;
    }

    /// Names share a few letters by chance, and often a suffix such as "_number".
    [[nodiscard]] bool clearly_beats(const NamePair& other) const {
        return similarity >= 3 && similarity >= 2 * other.similarity;
    }
};

void name_other_candidates(
    Rename& rename, const NamePair& best, const std::vector<NamePair>& pairs
) {
    ObjectNames others;
    for (const NamePair& pair : pairs) {
        const std::string& other = pair.removed == best.removed ? pair.added : pair.removed;
        if (pair.competes_with(best) && other != best.added) {
            others.insert(other);
            if (!best.clearly_beats(pair)) {
                rename.tied.insert(other);
            }
        }
    }
    if (!others.empty()) {
        rename.step.decision += ". Other candidates: " + joined(others);
    }
    if (!rename.tied.empty()) {
        rename.step.problem = fmt::format(
            "it may have been renamed to {}, but there are other candidates ({}): choose by hand, "
            "or use --no-renames",
            best.added,
            joined(rename.tied)
        );
    }
}

class RenameFinder {
  public:
    RenameFinder(const Schema& from, const Schema& to) : from_(from), to_(to) {}

    std::vector<Rename> run() {
        pair_by(move_shape);
        pair_by(rename_shape);
        for (const auto& [name, object] : from_.objects) {
            rename_labels(name);
        }
        return std::move(renames_);
    }

  private:
    using Shape = std::string (*)(const Schema&, const Node&);
    using Candidates = std::map<std::string, std::vector<std::string>>;

    [[nodiscard]] Candidates only_in(const Schema& schema, const Schema& other, Shape shape) const {
        Candidates candidates;
        for (const auto& [name, object] : schema.objects) {
            if (!other.has(name) && !paired_.contains(name)) {
                candidates[shape(schema, node_of(schema, name))].push_back(name);
            }
        }
        candidates.erase("");
        for (auto& each : candidates) {
            std::ranges::stable_sort(each.second, {}, [&](const std::string& name) {
                return schema.position_of(name);
            });
        }
        return candidates;
    }

    void pair_by(Shape shape) {
        Candidates added = only_in(to_, from_, shape);
        for (const auto& [key, removed] : only_in(from_, to_, shape)) {
            if (holds_data(node_of(from_, removed.front()))) {
                pair_by_name(removed, added[key]);
                continue;
            }
            for (std::size_t i = 0; i < std::min(removed.size(), added[key].size()); ++i) {
                add(node_of(from_, removed[i]), added[key][i]);
            }
        }
    }

    [[nodiscard]] bool holds_data(const Node& node) const {
        return node.kind == Kind::column || is_movable(from_, node);
    }

    void pair_by_name(
        const std::vector<std::string>& removed, const std::vector<std::string>& added
    ) {
        std::vector<NamePair> pairs;
        for (const std::string& old : removed) {
            for (const std::string& fresh : added) {
                pairs.push_back({old, fresh, name_similarity(read_word(old), read_word(fresh))});
            }
        }
        while (!pairs.empty()) {
            const NamePair best = *std::ranges::max_element(pairs, {}, &NamePair::similarity);
            add(node_of(from_, best.removed), best.added);
            name_other_candidates(renames_.back(), best, pairs);
            std::erase_if(pairs, [&](const NamePair& pair) { return pair.competes_with(best); });
        }
    }

    void add(const Node& node, const std::string& target) {
        const Word old = read_word(node.object);
        const Word fresh = read_word(target);
        const std::string schema = "schema " + catalog::quoted(fresh.schema);
        if (to_.has(schema) && !from_.has(schema) && paired_.insert(schema).second) {
            const std::string rest = fmt::format(" SCHEMA {};", identifier(fresh.schema));
            renames_.push_back(
                {{schema, Kind::schema, Action::create, "CREATE" + rest}, "DROP" + rest}
            );
        }
        Step step{node.object, node.kind, Action::alter, rename_sql(old, fresh)};
        step.renamed_to = target;
        const std::string& container = from_.at(node.object).of;
        step.uses = {container, from_.at(container).of};
        if (holds_data(node)) {
            step.decision = fmt::format(
                "the wanted schema has {} instead: decide whether this is a rename, which keeps "
                "the data but breaks clients that use the old name",
                target
            );
        }
        paired_.insert({node.object, target});
        renames_.push_back({std::move(step), rename_sql(fresh, old)});
    }

    void rename_labels(const std::string& type) {
        const std::vector<std::string> old = split_list(from_.value(type, "values"));
        const std::vector<std::string> fresh = split_list(to_.value(type, "values"));
        for (std::size_t i = 0; old.size() == fresh.size() && i < old.size(); ++i) {
            if (has_item(fresh, old[i]) || has_item(old, fresh[i])) {
                continue;
            }
            const auto sql = [&](const std::string& label, const std::string& new_label) {
                return fmt::format(
                    "ALTER TYPE {} RENAME VALUE {} TO {};", read_word(type).sql(), label, new_label
                );
            };
            Step step{type, Kind::type, Action::alter, sql(old[i], fresh[i])};
            step.renamed_to = type;
            step.decision = fmt::format(
                "{} has taken the place of {}: decide whether this is a rename, which changes "
                "every row that has the value",
                fresh[i],
                old[i]
            );
            renames_.push_back({std::move(step), sql(fresh[i], old[i])});
        }
    }

    const Schema& from_;
    const Schema& to_;
    ObjectNames paired_;
    std::vector<Rename> renames_;
};

bool is_or_belongs_to(
    const Schema& schema, const std::string& object, const std::string& container
) {
    return !object.empty() &&
           (object == container || is_or_belongs_to(schema, schema.at(object).of, container));
}

}  // namespace

std::vector<Rename> find_renames(const Schema& from, const Schema& to) {
    return RenameFinder(from, to).run();
}

Renamed assume_renames(const Schema& from, const Schema& to) {
    Renamed result{from, find_renames(from, to)};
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
