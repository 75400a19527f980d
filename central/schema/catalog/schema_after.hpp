// Derives the expected schema after some revisions from a database that has run them. Pure.
#pragma once

#include <functional>
#include <optional>

#include "central/schema/catalog/compare.hpp"

namespace tapline::catalog {

struct SchemaStep {
    Catalog expected;  ///< before the revisions
    Catalog before;
    Catalog after;
    /// `before` without what AcceptedRules cover; empty if they cover nothing.
    std::optional<Catalog> uncovered{};
};

/// Returns `after` without the differences that the database had before, so that those are still
/// found or accepted. An accepted object that the revisions alter becomes part of the schema.
///
/// `replay` returns what all revisions make in an empty database, if they run there. It is called
/// only if there were differences, because a revision may create such an object with IF NOT EXISTS.
/// It is the result if a difference that nobody has accepted may have been renamed.
[[nodiscard]] Catalog expected_after(
    SchemaStep step,
    const AcceptedDifferences& accepted,
    const std::function<std::optional<Catalog>()>& replay
);

}  // namespace tapline::catalog
