// Computes the differences between two catalogs. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "central/schema/catalog/catalog.hpp"

namespace tapline::catalog {

enum class Change { added, removed, changed };

[[nodiscard]] std::string_view to_string(Change change) noexcept;

/// "added": found has it, expected doesn't.
struct Finding {
    ObjectId object;
    Change change = Change::changed;
    /// Attribute values on each side; of a changed object only those that differ. An attribute that
    /// one side doesn't have is at its default there.
    Attributes expected;
    Attributes found;
    /// Of an added object: its parts (a table's columns, indexes, triggers), which aren't named
    /// beside it.
    std::map<std::string, Attributes> parts{};

    bool operator==(const Finding&) const = default;
};

/// SHA-256, hex, over kind, attribute values and parts: an accepted difference that goes on
/// changing is a new one.
[[nodiscard]] std::string digest(const Finding& finding);

/// "parsed " and the digest over parse trees, which a dump and restore leave the same. It is the
/// plain digest if the finding has no SQL.
[[nodiscard]] std::string parsed_digest(const Finding& finding);

/// Whether the attribute's value is SQL that the server has printed. All others are compared as
/// they are.
[[nodiscard]] bool is_sql_attribute(std::string_view attribute) noexcept;

/// Nothing but comments: told, and no drift.
[[nodiscard]] bool is_comment_only(const Finding& finding);

/// (object, digest of the finding) of differences that somebody has accepted.
using AcceptedDifferences = std::set<std::pair<std::string, std::string>>;

[[nodiscard]] bool is_accepted(const AcceptedDifferences& accepted, const Finding& finding);

/// By object name. A part of an object that was added or removed isn't reported beside it, nor is
/// what a child table merely inherits from a parent that says the same. Expressions are compared as
/// parse trees (normalise.hpp).
[[nodiscard]] std::vector<Finding> compare(
    const Catalog& expected, const Catalog& found, const AcceptedDifferences& accepted = {}
);

/// How many objects differ, each part of an added or removed one too: how near two schemas are.
[[nodiscard]] std::size_t distance(const Catalog& expected, const Catalog& found);

}  // namespace tapline::catalog
