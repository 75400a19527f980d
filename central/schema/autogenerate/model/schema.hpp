// A catalog with the extra facts that are needed to write SQL for it. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "central/schema/catalog/catalog.hpp"

namespace tapline::draft {

using catalog::ObjectId;
using catalog::ObjectIds;
/// For each object, the objects that it uses.
using Dependencies = std::map<ObjectId, ObjectIds, std::less<>>;

struct Schema : catalog::Catalog {
    Dependencies dependencies{};
    Dependencies default_dependencies{};  ///< What each column's default uses.

    [[nodiscard]] bool has(const std::string& object) const { return objects.contains(object); }

    /// Returns an empty object if the schema has none of that name.
    [[nodiscard]] const catalog::Object& at(const std::string& object) const;
    /// Returns "" if the object or the attribute is missing.
    [[nodiscard]] std::string value(const std::string& object, const std::string& attribute) const;
    /// The columns of a table, in the table's order.
    [[nodiscard]] std::vector<ObjectId> columns_of(const ObjectId& table) const;
    /// The column's number in its table, or 0 in a snapshot.
    [[nodiscard]] int position_of(const ObjectId& column) const;
    /// Whether the object is a primary key, a unique constraint or a unique index.
    [[nodiscard]] bool is_unique(const ObjectId& object) const;
    /// The sequence of an identity column, or "".
    [[nodiscard]] ObjectId identity_sequence(const ObjectId& column) const;
    [[nodiscard]] bool is_identity_sequence(const ObjectId& object) const;
    [[nodiscard]] bool is_partitioned(const ObjectId& table) const;
    /// The tables that a table is a partition of or inherits from.
    [[nodiscard]] std::vector<ObjectId> parents_of(const ObjectId& table) const;
};

/// Removes the version tables and the runner's own bookkeeping.
void drop_own_objects(catalog::Objects& objects);

/// Makes the named objects, their parts and what inherits from them as they are in `source`.
void take_over(catalog::Objects& objects, const catalog::Objects& source, const ObjectIds& names);

}  // namespace tapline::draft
