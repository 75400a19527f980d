#include "central/schema/autogenerate/rename_pairs.hpp"

#include <algorithm>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

/// The names of a table's columns, or an enum's values.
std::vector<std::string> member_names(const Schema& schema, const Node& node) {
    std::vector<std::string> names = split_list(schema.value(node.object, "values"));
    for (const ObjectId& column : schema.columns_of(node.object)) {
        names.push_back(column.part());
    }
    return names;
}

std::vector<std::string> column_types(const Schema& schema, const Node& table) {
    std::vector<std::string> types;
    for (const ObjectId& column : schema.columns_of(table.object)) {
        types.push_back(schema.value(column, "type"));
    }
    return types;
}

/// The values before and after this one; an end of the list counts as "".
std::pair<std::string, std::string> neighbours(const Schema& schema, const Renamable& value) {
    const std::vector<std::string> all = member_names(schema, value.node);
    const auto at = std::ranges::find(all, value.literal);
    return {at == all.begin() ? "" : *(at - 1), at + 1 == all.end() ? "" : *(at + 1)};
}

bool is_likely(const Schema& from, const Schema& to, const RenamePair& pair) {
    const Node &old = pair.removed.node, &fresh = pair.added.node;
    for (const char* attribute : {"kind", "partition bound", "generated"}) {
        if (from.value(old.object, attribute) != to.value(fresh.object, attribute)) {
            return false;
        }
    }
    const bool are_related = pair.names != NameLikeness::unrelated;
    if (!pair.removed.literal.empty()) {
        const auto before = neighbours(from, pair.removed), after = neighbours(to, pair.added);
        return are_related || before.first == after.first || before.second == after.second;
    }
    if (old.kind == Kind::column) {
        return are_related ||
               are_similar_types(from.value(old.object, "type"), to.value(fresh.object, "type"));
    }
    const int shared = shared_percent(member_names(from, old), member_names(to, fresh));
    return pair.has_same_shape || pair.names == NameLikeness::equivalent ||
           shared >= (are_related ? 25 : 45) ||
           (old.kind == Kind::table && column_types(from, old) == column_types(to, fresh));
}

/// Equivalent names beat everything else.
int rank_of(const Schema& from, const Schema& to, const RenamePair& pair) {
    const Renamable &old = pair.removed, &fresh = pair.added;
    return (pair.names == NameLikeness::equivalent ? 1'000 : 0) +
           (pair.names == NameLikeness::related ? 30 : 0) + (pair.has_same_shape ? 50 : 0) +
           shared_percent(split_at(old.name, '_'), split_at(fresh.name, '_')) +
           4 * shared_percent(member_names(from, old.node), member_names(to, fresh.node));
}

}  // namespace

bool holds_data(const Schema& schema, const Node& node) {
    return node.kind == Kind::column ||
           (schema.at(node.object).of.empty() &&
            (node.kind == Kind::table || node.kind == Kind::sequence || node.kind == Kind::type));
}

std::vector<Renamable> renamables(const Schema& schema, const Schema& other) {
    std::vector<Renamable> all;
    for (const auto& [name, object] : schema.objects) {
        if ((other.has(name) && !object.attributes.contains("values")) || !object.follows.empty()) {
            continue;
        }
        const Node node = node_of(schema, name);
        const std::string whole = name.schema() + '.' + name.name();
        if (node.kind == Kind::column) {
            all.push_back({node, whole, name.part()});
        } else if (holds_data(schema, node) && !other.has(name)) {
            all.push_back({node, name.schema(), name.name()});
        }
        const std::vector<std::string> kept = split_list(other.value(name, "values"));
        for (const std::string& value : split_list(schema.value(name, "values"))) {
            if (!std::ranges::contains(kept, value)) {
                all.push_back({node, whole, std::string(trimmed(value, "'")), value});
            }
        }
    }
    std::ranges::stable_sort(all, {}, [&schema](const Renamable& each) {
        return schema.position_of(each.node.object);
    });
    return all;
}

std::string rename_shape(const Schema& schema, const Node& node) {
    const ObjectId& word = node.object;
    const catalog::Object& object = schema.at(node.object);
    if (!object.follows.empty() && node.kind != Kind::index) {
        return {};
    }
    std::set<std::string> shape;
    const std::string definition = schema.value(node.object, "definition");
    if (node.kind == Kind::table) {
        for (const ObjectId& column : schema.columns_of(node.object)) {
            shape.insert(column.part() + " " + schema.value(column, "type"));
        }
    } else if (word.kind() == "index") {
        // The index's name stands between these two keywords.
        const std::size_t table = std::min(find_keyword(definition, "ON"), definition.size());
        shape.insert(
            definition.substr(0, find_keyword(definition, "INDEX")) + definition.substr(table)
        );
    } else if (word.part_kind() == "constraint") {
        shape.insert(definition);
    } else if (word.kind() == "sequence") {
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
    return joined({word.kind(), object.of, joined(shape, "\n")}, "\n");
}

std::vector<RenamePair> likely_pairs(const Schema& from, const Schema& to) {
    std::vector<RenamePair> pairs;
    const std::vector<Renamable> added = renamables(to, from);
    for (const Renamable& old : renamables(from, to)) {
        const std::string shape = rename_shape(from, old.node);
        const std::string whole = old.is_part() ? old.node.object.name() : "";
        for (const Renamable& fresh : added) {
            if (!old.can_become(fresh)) {
                continue;
            }
            RenamePair pair{old, fresh, compare_names(old.name, fresh.name, whole)};
            pair.has_same_shape =
                !old.literal.empty() ||
                (shape.empty() ? old.name == fresh.name : shape == rename_shape(to, fresh.node));
            if (is_likely(from, to, pair)) {
                pair.rank = rank_of(from, to, pair);
                pairs.push_back(std::move(pair));
            }
        }
    }
    std::ranges::stable_sort(pairs, std::greater(), &RenamePair::rank);
    return pairs;
}

}  // namespace tapline::draft
