// The SQL of each phase before the contract. Pure.
//
// Every statement commits alone and locks few tables. Every downgrade also works from any point in
// the middle of its upgrade, which central/schema/rekey/rollback.hpp relies on.
#pragma once

#include <string>
#include <vector>

#include "central/schema/rekey/plan.hpp"
#include "common/revision/compose.hpp"

namespace tapline::rekey {

struct Paging {
    int rows = 1'000;
    int pause_ms = 0;
};

/// In order; parents and dates are left to central/schema/rekey/files.hpp.
[[nodiscard]] std::vector<revision::NewRevision> phases_of(
    const Plan& plan, const Schema& schema, const Paging& paging
);

/// An ALTER TABLE as a line of a DO block.
[[nodiscard]] std::string alter(const Member& member, const std::string& action);

/// A DO block that takes the tables' locks without keeping writers waiting for long. `first` runs
/// before the tables are locked, with the same limit on waiting.
[[nodiscard]] std::string under_lock(
    const Names& tables, const std::string& statements, const std::string& first = {}
);

/// Gives the rows `t` that match `where` their missing values and entries in the map.
[[nodiscard]] std::string fill_statement(
    const Conversion& conversion, const Member& member, const std::string& where
);

}  // namespace tapline::rekey
