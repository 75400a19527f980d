// Splits a change into a chain of revisions, because slow work on existing tables must not share a
// transaction with the rest. Each revision leads from one intermediate schema to the next. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "central/schema/autogenerate/plan.hpp"
#include "central/schema/autogenerate/renames.hpp"

namespace tapline::draft {

enum class Stage {
    values,  ///< New enum values, which later stages may use.
    main,
    indexes,     ///< Indexes of existing tables, built and dropped concurrently.
    keys,        ///< Constraints on those indexes, and foreign keys to them.
    validation,  ///< VALIDATE CONSTRAINT for what was added as NOT VALID.
};

[[nodiscard]] std::string_view to_string(Stage stage) noexcept;

struct Section {
    Schema target;  ///< The schema after the steps.
    bool transactional = true;
    Steps steps{};
};

struct StagePlan {
    Stage stage = Stage::main;
    Section upgrade;
    Section downgrade;
    std::optional<revision::Phase> phase{};
    std::optional<std::string> irreversible{};

    [[nodiscard]] Section& section(revision::Direction direction) {
        return direction == revision::Direction::upgrade ? upgrade : downgrade;
    }
};

using Chain = std::vector<StagePlan>;

/// Leaves out the stages that have nothing to do. `known` is the head as lint sees it.
[[nodiscard]] Chain plan_chain(
    const Schema& head, const Renamed& renamed, const Schema& wanted, const lint::Catalog& known
);

}  // namespace tapline::draft
