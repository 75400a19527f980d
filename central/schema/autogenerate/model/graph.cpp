#include "central/schema/autogenerate/model/graph.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

Kind kind_of(const Schema& schema, const ObjectId& object) {
    static const std::map<std::string, Kind> by_word{
        {"schema", Kind::schema},
        {"extension", Kind::extension},
        {"type", Kind::type},
        {"domain", Kind::type},
        {"collation", Kind::type},
        {"function", Kind::routine},
        {"procedure", Kind::routine},
        {"aggregate", Kind::routine},
        {"table", Kind::table},
        {"foreign table", Kind::table},
        {"column", Kind::column},
        {"index", Kind::index},
        {"view", Kind::view},
        {"materialized view", Kind::view},
        {"trigger", Kind::part},
        {"rule", Kind::part},
        {"policy", Kind::part},
        {"statistics", Kind::part},
        {"publication", Kind::global},
        {"event trigger", Kind::global},
        {"default privileges of", Kind::global},
        {"user mapping for", Kind::global}};
    if (object.part_kind() == "constraint") {
        const std::string definition = schema.value(object, "definition");
        if (definition.starts_with("FOREIGN KEY")) {
            return Kind::foreign_key;
        }
        return definition.starts_with("CHECK") ? Kind::check : Kind::index;
    }
    if (object.kind() == "sequence") {
        return schema.is_identity_sequence(object) ? Kind::identity : Kind::sequence;
    }
    const auto found =
        by_word.find(object.part_kind().empty() ? object.kind() : object.part_kind());
    return found == by_word.end() ? Kind::other : found->second;
}

class GraphBuilder {
  public:
    explicit GraphBuilder(const Schema& schema) : schema_(schema) {}

    Graph build() {
        for (const auto& [name, object] : schema_.objects) {
            nodes_[name] = node_of(schema_, name);
            parts_[object.of].insert(nodes_[name]);
        }
        for (const auto& [name, node] : nodes_) {
            add_object(node);
            add_links(node);
        }
        return std::move(graph_);
    }

  private:
    void add_edge(const Node& node, const Node& needed) {
        graph_[node].needs.insert(needed);
        graph_[needed].dependents.insert(node);
    }

    void need(const Node& node, const std::string& object) {
        const auto found = nodes_.find(object);
        if (found != nodes_.end() && found->second != node) {
            add_edge(node, found->second);
        }
    }

    static ObjectIds used(const Dependencies& all, const Node& node) {
        const auto found = all.find(node.object);
        return found == all.end() ? ObjectIds() : found->second;
    }

    void add_object(const Node& node) {
        const catalog::Object& object = schema_.at(node.object);
        Vertex& vertex = graph_[node];
        ObjectIds needed = used(schema_.dependencies, node);
        if (node.kind == Kind::sequence) {
            needed.erase(object.of);
        } else if (schema_.has(object.of)) {
            needed.insert(object.of);
            vertex.container = nodes_.at(object.of);
        }
        for (const ObjectId& parent : schema_.parents_of(node.object)) {
            needed.erase(parent);
        }
        for (const ObjectId& each : needed) {
            // An expression in a partition key makes the table depend on its own columns.
            if (schema_.at(each).of != node.object) {
                need(node, each);
            }
        }
        if (node.kind != Kind::index && schema_.has(object.follows)) {
            vertex.prerequisites.insert(nodes_.at(object.follows));
        }
    }

    Node add_link(Kind kind, const Node& owner, const std::string& text) {
        Node link{kind, owner.object};
        add_edge(link, owner);
        graph_[link].container = owner;
        graph_[link].link = text;
        return link;
    }

    void add_links(const Node& node) {
        const catalog::Object& object = schema_.at(node.object);
        if (node.kind == Kind::column && object.attributes.contains("default")) {
            const Node link = add_link(Kind::default_link, node, object.attributes.at("default"));
            for (const ObjectId& each : used(schema_.default_dependencies, node)) {
                need(link, each);
            }
        } else if (node.kind == Kind::sequence && !object.of.empty()) {
            need(add_link(Kind::sequence_link, node, object.of), object.of);
        } else if (node.kind == Kind::index && !object.follows.empty()) {
            const Node link = add_link(Kind::index_link, node, object.follows);
            need(link, object.follows);
            add_edge(link, {Kind::table_link, object.of});
        } else if (node.kind == Kind::table) {
            add_table_link(node);
            add_replica_link(node);
        }
    }

    /// ATTACH PARTITION could choose such a local index instead of the intended one.
    bool duplicates_attached_index(const Node& node) {
        const catalog::Object& index = schema_.at(node.object);
        if (!index.follows.empty() || node.object.kind() != "index") {
            return false;
        }
        const auto unnamed = [this](const Node& each) {
            const std::string definition = schema_.value(each.object, "definition");
            return definition.substr(std::min(find_keyword(definition, "ON"), definition.size()));
        };
        return std::ranges::any_of(parts_[index.of], [&](const Node& other) {
            return other.kind == Kind::index && !schema_.at(other.object).follows.empty() &&
                   unnamed(other) == unnamed(node);
        });
    }

    void add_table_link(const Node& table) {
        const std::vector<ObjectId> parents = schema_.parents_of(table.object);
        if (parents.empty()) {
            return;
        }
        const std::string bound = schema_.value(table.object, "partition bound");
        const Node link =
            add_link(Kind::table_link, table, fmt::format("{}{}", fmt::join(parents, ", "), bound));
        for (const Node& part : parts_[table.object]) {
            if (duplicates_attached_index(part)) {
                graph_[part].prerequisites.insert(link);
            } else if (part.kind <= Kind::index && !bound.empty()) {
                graph_[link].prerequisites.insert(part);
            }
        }
        for (const ObjectId& parent : parents) {
            need(link, parent);
            for (const Node& part : parts_[parent]) {
                if (part.kind < Kind::index) {
                    graph_[link].prerequisites.insert(part);
                } else if (part.kind == Kind::index && !bound.empty()) {
                    // Otherwise ATTACH PARTITION would choose or create the partition's index.
                    graph_[part].prerequisites.insert(link);
                }
            }
        }
    }

    void add_replica_link(const Node& table) {
        const std::string identity = schema_.value(table.object, "replica identity");
        std::string_view index = identity;
        if (take_prefix(index, "index ")) {
            const Node link = add_link(Kind::replica_link, table, std::string(index));
            need(link, "index " + catalog::qualified(table.object.schema(), index));
            need(link, table.object.text() + " constraint " + catalog::quoted(index));
        }
    }

    const Schema& schema_;
    std::map<ObjectId, Node, std::less<>> nodes_;
    std::map<ObjectId, Nodes> parts_;
    Graph graph_;
};

}  // namespace

bool Node::is_link() const noexcept {
    return kind == Kind::default_link || kind == Kind::sequence_link || kind == Kind::table_link ||
           kind == Kind::index_link || kind == Kind::replica_link;
}

Node node_of(const Schema& schema, const ObjectId& object) {
    return {kind_of(schema, object), object};
}

std::string claimed_name(const Node& node) {
    constexpr Kind shared_namespace[] = {
        Kind::type, Kind::sequence, Kind::identity, Kind::table, Kind::index, Kind::view};
    const ObjectId& word = node.object;
    if (std::ranges::contains(shared_namespace, node.kind)) {
        return catalog::qualified(word.schema(), word.part().empty() ? word.name() : word.part());
    }
    return node.kind == Kind::routine
               ? word.rest()
               : fmt::format("{} {}", static_cast<int>(node.kind), node.object);
}

Graph graph_of(const Schema& schema) {
    return GraphBuilder(schema).build();
}

}  // namespace tapline::draft
