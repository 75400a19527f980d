// The objects and enum values whose rename would move data, and the likely pairs among them. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/likeness.hpp"
#include "central/schema/autogenerate/model/graph.hpp"

namespace tapline::draft {

/// A table, column, free sequence, type or enum value.
struct Renamable {
    Node node;
    std::string container;  ///< A schema, or "public.guests" for a column or value.
    std::string name;
    std::string literal{};  ///< Of a value, whose `node` is its type.

    bool operator==(const Renamable&) const = default;

    [[nodiscard]] bool is_part() const { return node.kind == Kind::column || !literal.empty(); }

    [[nodiscard]] std::string path() const { return container + '.' + name; }

    [[nodiscard]] std::string description() const {
        return node.object.text() + (literal.empty() ? "" : " value " + literal);
    }

    [[nodiscard]] bool can_become(const Renamable& other) const {
        return node.kind == other.node.kind && is_part() == other.is_part() &&
               (!is_part() || container == other.container);
    }
};

[[nodiscard]] bool holds_data(const Schema& schema, const Node& node);

/// Those of `schema` that `other` lacks.
[[nodiscard]] std::vector<Renamable> renamables(const Schema& schema, const Schema& other = {});

/// What a rename without a second change leaves equal, or "" if that isn't known for this kind.
[[nodiscard]] std::string rename_shape(const Schema& schema, const Node& node);

struct RenamePair {
    Renamable removed;
    Renamable added;
    NameLikeness names = NameLikeness::unrelated;
    bool has_same_shape = false;
    int rank = 0;

    [[nodiscard]] bool competes_with(const RenamePair& other) const {
        return (removed == other.removed) != (added == other.added);
    }
};

/// The most likely pair comes first.
[[nodiscard]] std::vector<RenamePair> likely_pairs(const Schema& from, const Schema& to);

}  // namespace tapline::draft
