// Groups changes into tasks and sorts them by their dependencies. Pure.
#pragma once

#include <vector>

#include "central/schema/autogenerate/changes.hpp"

namespace tapline::draft {

enum class Action { drop, alter, create };

struct Task {
    Action action = Action::create;
    Node node;
    /// Nodes that the same SQL creates or drops, such as a table's columns, and the node itself.
    Nodes members{};
    ObjectIds waits_for{};  ///< The objects of the tasks that must run first.
};

/// Drops come as early as their dependents allow. Parking a column counts as its drop. Tasks in a
/// dependency cycle are ordered by kind.
[[nodiscard]] std::vector<Task> ordered_tasks(const Changes& changes);

}  // namespace tapline::draft
