// The SQL for the nodes that link two objects. Pure.
#pragma once

#include <string>

#include "central/schema/autogenerate/model/graph.hpp"

namespace tapline::draft {

[[nodiscard]] std::string link_sql(const Schema& schema, const Node& link);
/// Returns "" for an index's attachment, which ends only with the index or its table's attachment.
[[nodiscard]] std::string unlink_sql(const Schema& schema, const Node& link);

}  // namespace tapline::draft
