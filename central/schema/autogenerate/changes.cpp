#include "central/schema/autogenerate/changes.hpp"

#include <algorithm>

#include "central/schema/autogenerate/ddl/object_sql.hpp"
#include "central/schema/autogenerate/model/bounds.hpp"
#include "central/schema/autogenerate/model/mentions.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/normalise.hpp"

namespace tapline::draft {

namespace {

std::string base_type(const std::string& type) {
    const std::size_t open = type.find('(');
    return open == std::string::npos ? type
                                     : type.substr(0, open) + type.substr(type.rfind(')') + 1);
}

/// The attributes that differ in meaning, not only in how they are printed.
std::set<std::string> differing_attributes(
    const catalog::Attributes& before, const catalog::Attributes& after
) {
    if (before == after) {
        return {};
    }
    catalog::Catalog left;
    catalog::Catalog right;
    left.objects["object"].attributes = before;
    right.objects["object"].attributes = after;
    const std::vector<catalog::Finding> findings = catalog::compare(left, right);
    return findings.empty() ? std::set<std::string>()
                            : catalog::attribute_names(findings[0].expected, findings[0].found);
}

}  // namespace

Changes::Changes(const Schema& source, const Schema& target, bool may_add_values)
    : from(source),
      to(target),
      old_graph(graph_of(source)),
      new_graph(graph_of(target)),
      may_add_values_(may_add_values) {
    std::set<std::string> new_names;
    for (const auto& [node, vertex] : new_graph) {
        if (!old_graph.contains(node)) {
            new_names.insert(claimed_name(node));
        } else if (const Node link{Kind::table_link, to.at(node.object).of};
                   vertex.prerequisites.contains(link) && !old_graph.contains(link)) {
            replace(node);  // This index must not exist while its table is being attached.
        }
    }
    for (const auto& [node, vertex] : old_graph) {
        const bool stays = new_graph.contains(node);
        if (stays ? !can_alter(node) : new_names.contains(claimed_name(node))) {
            replace(node);
        } else if (!stays) {
            remove(node);
            keep_partition_rows(node.object);
        } else if (node.kind == Kind::column) {
            change_column(node);
        }
    }
    propagate();
    // An index can't be detached. It goes only with its parent, which takes all its partitions
    // along.
    std::size_t count = 0;
    do {
        count = replaced_.size();
        for (const Node& node : Nodes(dropped)) {
            const catalog::Object& index = from.at(node.object);
            if (node.kind == Kind::index_link && stays_linked(index.of)) {
                replace({Kind::index, node.object});
                replace({Kind::index, index.follows});
            }
        }
        propagate();
    } while (count != replaced_.size());
    collect();
}

bool Changes::stays_linked(const ObjectId& table) const {
    const Node link{Kind::table_link, table};
    return old_graph.contains(link) && !dropped.contains(link);
}

ObjectId Changes::lasting_parent(const ObjectId& table) const {
    const bool lasts =
        !from.value(table, "partition of").empty() && !differs(table, "partition of");
    return lasts ? from.parents_of(table).at(0) : "";
}

bool Changes::is_disturbed(const Node& node) const {
    return std::ranges::any_of(old_graph.at(node).needs, [this](const Node& needed) {
        return dropped.contains(needed) || parked.contains(needed) || retyped_.contains(needed);
    });
}

bool Changes::differs(const ObjectId& object, const std::string& attribute) const {
    return from.value(object, attribute) != to.value(object, attribute);
}

/// The object as its ALTER finds it, without the differences that other nodes take care of.
catalog::Attributes Changes::attributes_before(const Node& node) const {
    const catalog::Object& object = from.at(node.object);
    catalog::Attributes old = object.attributes;
    catalog::Attributes result = to.at(node.object).attributes;
    if (parked.contains(node)) {
        old["type"] = "text";
        old.erase("collation");
        old.erase("generated");
    }
    std::set<std::string> ignored{
        "partition of",
        "partition bound",
        "inherits",
        "inheritance",
        "owned by",
        "valid",
        "index valid"};
    if (node.kind == Kind::column) {
        ignored.insert("default");
        if (old.contains("identity") != result.contains("identity") ||
            dropped.contains({Kind::identity, from.identity_sequence(node.object)})) {
            ignored.insert("identity");
        }
        if (!object.follows.empty() && stays_linked(object.of)) {
            // The parent's ALTER reaches this column too.
            ignored.insert({"type", "collation"});
            for (const char* name : {"not null", "not null valid", "identity"}) {
                ignored.insert(differs(object.follows, name) ? name : "");
            }
            ignored.insert(
                differs(object.follows, "generated") && !result.contains("generated") ? "generated"
                                                                                      : ""
            );
        }
    }
    if (old_graph.contains({Kind::replica_link, node.object})) {
        old.erase("replica identity");
    }
    if (new_graph.contains({Kind::replica_link, node.object})) {
        ignored.insert("replica identity");
    }
    for (const std::string& name : differing_attributes(old, result)) {
        if (!ignored.contains(name)) {
            result.erase(name);
            result.insert(old.extract(name));
        }
    }
    // Comparisons ignore the generated name of a NOT NULL constraint, but renaming it needs that
    // name.
    const std::string old_name = catalog::value_of(object.details, "not null name");
    const std::string new_name = catalog::value_of(to.at(node.object).details, "not null name");
    if (!old_name.empty() && !new_name.empty() && old_name != new_name && object.follows.empty() &&
        to.at(node.object).follows.empty()) {
        result["not null name"] = old_name;
    }
    return result;
}

bool Changes::can_alter(const Node& node) const {
    const ObjectId& name = node.object;
    if (node.is_link()) {
        return node.kind == Kind::default_link ||
               old_graph.at(node).link == new_graph.at(node).link;
    }
    if (old_graph.at(node).container != new_graph.at(node).container ||
        (node.kind == Kind::part && from.at(name).follows != to.at(name).follows) ||
        (differs(name, "values") && !may_add_values_)) {
        return false;
    }
    if (differs(name, "valid") || differs(name, "index valid")) {
        // A partitioned index becomes valid when its last partition is attached.
        const bool becomes_valid =
            (to.value(name, "valid") + to.value(name, "index valid")).empty();
        if (!becomes_valid || !to.is_partitioned(to.at(name).of)) {
            return false;
        }
    }
    const catalog::Attributes before = attributes_before(node);
    return before == to.at(name).attributes || alter_sql(to, name, before).has_value();
}

bool Changes::is_in_partition_key(const Node& column) const {
    return mentions_in(from.value(from.at(column.object).of, "partition key"))
        .contains(column.object.part());
}

void Changes::remove(const Node& node) {
    // These are costly to recreate. Their ALTER ends the dependency, and the drop waits for it.
    constexpr Kind altered_first[] = {
        Kind::extension, Kind::type, Kind::routine, Kind::table, Kind::column, Kind::global};
    dropped.insert(node);
    for (const Node& dependent : old_graph.at(node).dependents) {
        if (!new_graph.contains(dependent)) {
            continue;
        }
        if (!std::ranges::contains(altered_first, dependent.kind) ||
            from.at(dependent.object).attributes == to.at(dependent.object).attributes) {
            displace(dependent, node);
        }
    }
}

/// If new partitions take over values of a removed one, its rows are routed again. The parent is
/// recreated for that, because its triggers must not see them as new rows.
void Changes::keep_partition_rows(const ObjectId& table) {
    if (to.has(table) || from.value(table, "partition of").empty()) {
        return;
    }
    const Node parent{Kind::table, from.parents_of(table).at(0)};
    if (!new_graph.contains(parent)) {
        return;
    }
    for (const Node& link : new_graph.at(parent).dependents) {
        if (link.kind == Kind::table_link && !from.has(link.object) &&
            bounds_may_overlap(
                from.value(table, "partition bound"), to.value(link.object, "partition bound")
            )) {
            replace(parent);
        }
    }
}

void Changes::change_column(const Node& column) {
    const ObjectId& name = column.object;
    const Node table{Kind::table, from.at(name).of};
    // No ALTER makes a column purely inherited, and only NO INHERIT makes such a column local.
    if (differs(name, "inheritance") &&
        (to.value(name, "inheritance") == "inherited" ||
         (from.value(name, "inheritance") == "inherited" && !differs(table.object, "inherits")))) {
        replace(table);
    }
    if (!differs(name, "type") && !differs(name, "collation")) {
        return;
    }
    retyped_.insert(column);
    if (is_in_partition_key(column)) {
        replace(table);
    }
    const bool same_base = base_type(from.value(name, "type")) == base_type(to.value(name, "type"));
    for (const Node& dependent : old_graph.at(column).dependents) {
        const Kind kind = dependent.kind;
        // PostgreSQL adapts these itself. It would give the indexes of partitions new names.
        const bool adapts = kind == Kind::identity || kind == Kind::sequence_link ||
                            (kind == Kind::index && !from.is_partitioned(table.object)) ||
                            (same_base && (kind == Kind::default_link || kind == Kind::check ||
                                           kind == Kind::foreign_key));
        if (!adapts) {
            displace(dependent, column);
        }
    }
}

void Changes::replace(const Node& node) {
    if (old_graph.contains(node) && replaced_.insert(node).second) {
        dropped.insert(node);
        pending_.push_back(node);
    }
}

/// Gets a dependent out of the way of `cause` without losing stored values.
void Changes::displace(const Node& node, const Node& cause) {
    const bool has_values = node.kind == Kind::column && new_graph.contains(node) &&
                            to.value(node.object, "generated").empty();
    if (!has_values || old_graph.at(node).container == cause) {
        replace(node);
    } else if (is_in_partition_key(node)) {
        replace({Kind::table, from.at(node.object).of});
    } else if (parked.insert(node).second) {
        pending_.push_back(node);
    }
}

void Changes::propagate() {
    while (!pending_.empty()) {
        const Node node = pending_.back();
        pending_.pop_back();
        // With other bounds or another key, rows may belong in other partitions.
        if (node.kind == Kind::table_link && !lasting_parent(node.object).empty()) {
            replace({Kind::table, node.object});
            replace({Kind::table, lasting_parent(node.object)});
        }
        for (const Node& dependent : old_graph.at(node).dependents) {
            displace(dependent, node);
        }
    }
}

void Changes::collect() {
    std::erase_if(parked, [this](const Node& node) { return dropped.contains(node); });
    for (const auto& [node, vertex] : new_graph) {
        if (dropped.contains(node) || !old_graph.contains(node)) {
            created.insert(node);
        } else if (node.is_link()) {
            // SET DEFAULT replaces the old default without a drop.
            if (!catalog::same_definition(old_graph.at(node).link, vertex.link)) {
                created.insert(node);
            }
        } else if (const auto before = attributes_before(node);
                   before != to.at(node.object).attributes) {
            altered[node] = alter_sql(to, node.object, before).value_or("");
        }
    }
}

}  // namespace tapline::draft
