// Works out what must be dropped, altered and created to turn one schema into another. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "central/schema/autogenerate/model/graph.hpp"

namespace tapline::draft {

class Changes {
  public:
    /// Both schemas must outlive it. A new enum value can't be used in the transaction that adds
    /// it, so a changed enum is recreated unless `may_add_values`.
    Changes(const Schema& source, const Schema& target, bool may_add_values = false);

    const Schema& from;
    const Schema& to;
    const Graph old_graph;
    const Graph new_graph;

    Nodes dropped;
    Nodes created;                        ///< A node that is also in `dropped` is recreated.
    std::map<Node, std::string> altered;  ///< With the SQL.
    /// Columns that hold their values as text while their type is recreated.
    Nodes parked;

    /// Whether the table has the same parents throughout, and so receives their changes.
    [[nodiscard]] bool stays_linked(const ObjectId& table) const;
    /// The table that this one is a partition of in both schemas, or "".
    [[nodiscard]] ObjectId lasting_parent(const ObjectId& table) const;
    /// Whether the old node has to go because of something that it needs.
    [[nodiscard]] bool is_disturbed(const Node& node) const;

  private:
    [[nodiscard]] catalog::Attributes attributes_before(const Node& node) const;
    [[nodiscard]] bool differs(const ObjectId& object, const std::string& attribute) const;
    [[nodiscard]] bool can_alter(const Node& node) const;
    [[nodiscard]] bool is_in_partition_key(const Node& column) const;
    void remove(const Node& node);
    void keep_partition_rows(const ObjectId& table);
    void change_column(const Node& column);
    void replace(const Node& node);
    void displace(const Node& node, const Node& cause);
    void propagate();
    void collect();

    bool may_add_values_;
    Nodes retyped_;
    /// Dropped nodes that can't wait until their dependents have been altered.
    Nodes replaced_;
    std::vector<Node> pending_;
};

}  // namespace tapline::draft
