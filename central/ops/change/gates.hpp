// Gates are the preconditions for running a change. Every gate is checked and reported.
#pragma once

#include <string>
#include <vector>

#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

struct Gate {
    std::string name;
    bool open = false;
    std::string measured;
    std::string how;          ///< to open it; empty while it is
    bool is_warning = false;  ///< it is open, but the operator must read `measured`
};

struct GateInput {
    const ChangeContext& context;
    const Change& change;
    const revision::LineageSet& set;
    std::chrono::seconds hold{};  ///< how long central will take no pours
    bool hold_all = false;        ///< as in MigrateOptions
    std::string host_snapshot{};  ///< as in MigrateOptions
};

/// Which commit ran must be known afterwards. directory: empty for the built-in revisions.
[[nodiscard]] Gate files_gate(const std::string& directory);

/// All of them, in order. Asks the database; changes nothing. Throws as pg::Session.
[[nodiscard]] std::vector<Gate> evaluate_gates(const GateInput& input);

/// Those that judge the revisions and the schema, and not the people or the moment.
[[nodiscard]] std::vector<Gate> evaluate_revision_gates(const GateInput& input);

[[nodiscard]] Json gates_json(const std::vector<Gate>& gates);
[[nodiscard]] std::string gates_text(const std::vector<Gate>& gates);

}  // namespace tapline::change
