// A schema as a dependency graph. Links such as a default or a partition's attachment are nodes of
// their own, so that they can be dropped and created while the linked objects stay. Pure.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "central/schema/autogenerate/model/schema.hpp"

namespace tapline::draft {

/// Where dependencies leave a choice, nodes are created in this order and dropped in the reverse.
enum class Kind {
    schema,
    extension,
    type,
    sequence,
    routine,
    other,
    table,
    column,
    identity,  ///< The sequence of an identity column.
    default_link,
    sequence_link,  ///< OWNED BY
    check,
    index,       ///< Also a constraint that has an index.
    table_link,  ///< A table is a partition, or inherits.
    index_link,  ///< An index is a partition of another.
    contents,    ///< No node: rows and sequence positions are restored at this point.
    view,
    foreign_key,
    part,          ///< A trigger, rule, policy or statistics object.
    replica_link,  ///< REPLICA IDENTITY USING INDEX
    global,
};

struct Node {
    Kind kind = Kind::other;
    ObjectId object;

    // NOLINTNEXTLINE(modernize-use-nullptr): the generated comparison is with a literal 0.
    std::strong_ordering operator<=>(const Node&) const = default;
    [[nodiscard]] bool is_link() const noexcept;
};

using Nodes = std::set<Node>;

[[nodiscard]] Node node_of(const Schema& schema, const ObjectId& object);

/// Two nodes with the same result can't exist together, such as a table and a view of one name.
[[nodiscard]] std::string claimed_name(const Node& node);

struct Vertex {
    Nodes needs;
    Nodes dependents;
    /// Created before this node, although this node can outlive them.
    Nodes prerequisites;
    std::optional<Node> container;
    std::string link;  ///< For a link, a text that differs whenever the link does.
};

using Graph = std::map<Node, Vertex>;

[[nodiscard]] Graph graph_of(const Schema& schema);

}  // namespace tapline::draft
