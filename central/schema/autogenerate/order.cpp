#include "central/schema/autogenerate/order.hpp"

#include <algorithm>
#include <tuple>

#include "central/schema/autogenerate/model/name.hpp"

namespace tapline::draft {

namespace {

/// Whether the node is a relation or needs one, directly or not.
bool reaches_relation(const Graph& graph, const Node& node, Nodes& seen) {
    if (node.kind == Kind::table || node.kind == Kind::view) {
        return true;
    }
    return seen.insert(node).second &&
           std::ranges::any_of(graph.at(node).needs, [&](const Node& needed) {
               return reaches_relation(graph, needed, seen);
           });
}

/// Finds the node whose SQL also drops, or also creates, a given node.
class Grouping {
  public:
    Grouping(const Changes& changes, bool drops)
        : changes_(changes),
          drops_(drops),
          schema_(drops ? changes.from : changes.to),
          graph_(drops ? changes.old_graph : changes.new_graph),
          nodes_(drops ? changes.dropped : changes.created) {}

    [[nodiscard]] Node leader_of(const Node& node) const {
        const std::optional<Node>& container = graph_.at(node).container;
        if (container && nodes_.contains(*container) && joins_container(node)) {
            return leader_of(*container);
        }
        const catalog::Object& object = schema_.at(node.object);
        const Node parent{node.kind, object.follows};
        const bool recurses = !node.is_link() && (drops_ || node.kind != Kind::index);
        const bool parent_changes =
            nodes_.contains(parent) || (drops_ && changes_.parked.contains(parent));
        const bool is_local = drops_ && nodes_.contains(node) &&
                              schema_.value(node.object, "inheritance") == "merged";
        return recurses && parent_changes && !is_local && changes_.stays_linked(object.of)
                   ? leader_of(parent)
                   : node;
    }

  private:
    /// A part that leads to a relation through another object could close a cycle.
    [[nodiscard]] bool is_self_contained(const Node& node) const {
        const ObjectId& table = schema_.at(node.object).of;
        Nodes seen;
        return std::ranges::none_of(graph_.at(node).needs, [&](const Node& needed) {
            return needed.object != table && schema_.at(needed.object).of != table &&
                   reaches_relation(graph_, needed, seen);
        });
    }

    [[nodiscard]] bool fits_create_table(const Node& node) const {
        const catalog::Object& object = schema_.at(node.object);
        if (!object.follows.empty() && !schema_.value(object.of, "inherits").empty()) {
            return true;
        }
        return node.object.part_kind() == "constraint" &&
               object.attributes.size() == 1 + object.attributes.count("comment") &&
               !schema_.value(node.object, "definition").ends_with(" NOT VALID") &&
               (node.kind == Kind::check || !schema_.is_partitioned(object.of)) &&
               is_self_contained(node);
    }

    [[nodiscard]] bool joins_container(const Node& node) const {
        const ObjectId& name = node.object;
        if (node.kind == Kind::column || node.kind == Kind::identity) {
            return true;
        }
        if (node.kind == Kind::foreign_key || node.kind == Kind::sequence_link ||
            node.kind == Kind::index_link) {
            return false;
        }
        if (node.kind == Kind::table_link) {
            return !schema_.value(name, "inherits").empty() ||
                   (drops_ && nodes_.contains({Kind::table, schema_.parents_of(name).at(0)}));
        }
        if (drops_) {
            return node.kind == Kind::replica_link || is_self_contained(node);
        }
        if (node.kind == Kind::default_link) {
            // In an existing table, the default fills the rows.
            return !nodes_.contains({Kind::table, schema_.at(name).of}) ||
                   (schema_.value(name, "inheritance") != "inherited" && is_self_contained(node));
        }
        return (node.kind == Kind::check || node.kind == Kind::index) && fits_create_table(node);
    }

    const Changes& changes_;
    bool drops_;
    const Schema& schema_;
    const Graph& graph_;
    const Nodes& nodes_;
};

class TaskSorter {
  public:
    explicit TaskSorter(const Changes& changes) : changes_(changes) {
        const Grouping drops(changes, true);
        for (const Nodes* nodes : {&changes.dropped, &changes.parked}) {
            for (const Node& node : *nodes) {
                drops_[node] = add(Action::drop, drops.leader_of(node), node);
            }
        }
        const Grouping creations(changes, false);
        for (const Node& node : changes.created) {
            builds_[node] = add(Action::create, creations.leader_of(node), node);
        }
        for (const auto& [node, sql] : changes.altered) {
            builds_[node] = add(Action::alter, node, node);
        }
    }

    std::vector<Task> sorted() {
        add_edges();
        std::set<Priority> ready;
        for (const auto& [priority, entry] : entries_) {
            if (entry.unfinished == 0) {
                ready.insert(priority);
            }
        }
        std::vector<Task> tasks;
        while (!entries_.empty()) {
            const auto next = ready.empty() ? entries_.begin() : entries_.find(*ready.begin());
            ready.erase(next->first);
            for (const Priority& successor : next->second.successors) {
                const auto found = entries_.find(successor);
                if (found != entries_.end() && --found->second.unfinished == 0) {
                    ready.insert(successor);
                }
            }
            tasks.push_back(std::move(next->second.task));
            entries_.erase(next);
        }
        return tasks;
    }

  private:
    /// The rank of the action and kind, the container, the column's position, and the object.
    using Priority = std::tuple<int, std::string, int, std::string>;
    using TaskOfNode = std::map<Node, Priority>;

    struct Entry {
        Task task;
        std::set<Priority> successors;
        int unfinished = 0;
    };

    Priority add(Action action, const Node& leader, const Node& member) {
        const Schema& schema = action == Action::drop ? changes_.from : changes_.to;
        const int rank = static_cast<int>(leader.kind) + 1;
        Priority priority{
            action == Action::drop ? -rank : rank,
            schema.at(leader.object).of,
            schema.position_of(leader.object),
            leader.object};
        Task& task = entries_[priority].task;
        task.action = action;
        task.node = leader;
        task.members.insert(member);
        return priority;
    }

    void order(
        const TaskOfNode& earlier, const Node& first, const TaskOfNode& later, const Node& second
    ) {
        const auto from = earlier.find(first);
        const auto to = later.find(second);
        if (from == earlier.end() || to == later.end() || from->second == to->second) {
            return;
        }
        Entry& entry = entries_.at(from->second);
        if (entry.successors.insert(to->second).second) {
            ++entries_.at(to->second).unfinished;
            entries_.at(to->second).task.waits_for.insert(entry.task.node.object);
        }
    }

    void add_edges() {
        std::map<std::string, Nodes> freed_names;
        for (const auto& [node, priority] : drops_) {
            freed_names[claimed_name(node)].insert(node);
            for (const Node& dependent : changes_.old_graph.at(node).dependents) {
                if (dependent.kind != Kind::index_link) {
                    order(drops_.contains(dependent) ? drops_ : builds_, dependent, drops_, node);
                }
            }
            for (const Node& needed : changes_.old_graph.at(node).needs) {
                if (needed.kind == Kind::column) {
                    order(drops_, node, builds_, needed);
                }
            }
        }
        for (const auto& [node, priority] : builds_) {
            const Vertex& vertex = changes_.new_graph.at(node);
            for (const Nodes* nodes : {&vertex.needs, &vertex.prerequisites}) {
                for (const Node& needed : *nodes) {
                    order(builds_, needed, builds_, node);
                }
            }
            for (const Node& previous : freed_names[claimed_name(node)]) {
                order(drops_, previous, builds_, node);
            }
        }
    }

    const Changes& changes_;
    std::map<Priority, Entry> entries_;
    TaskOfNode drops_;
    TaskOfNode builds_;
};

}  // namespace

std::vector<Task> ordered_tasks(const Changes& changes) {
    return TaskSorter(changes).sorted();
}

}  // namespace tapline::draft
