// The SQL that creates, alters or drops one object. Pure.
//
// Every statement ends with a semicolon and starts on a new line. The planner decides the order,
// and itself writes what links two objects: changes of a column's default, partitions of tables and
// indexes, changes of inheritance, OWNED BY, and REPLICA IDENTITY USING INDEX.
#pragma once

#include <optional>
#include <string>

#include "central/schema/autogenerate/model/schema.hpp"

namespace tapline::draft {

/// Creates the object with its owner, privileges, comment and settings. Returns "" if drafts can't
/// create it. A table includes its columns, and a column includes its identity. `inlined` names the
/// constraints to put into CREATE TABLE, and the columns whose default is to be included.
[[nodiscard]] std::string create_sql(
    const Schema& schema, const ObjectId& object, const ObjectIds& inlined = {}
);

/// Changes the object from `before` to its attributes in `schema`. Returns nullopt if it must be
/// dropped and created again.
[[nodiscard]] std::optional<std::string> alter_sql(
    const Schema& schema, const ObjectId& object, const catalog::Attributes& before
);

/// Never uses CASCADE. Returns "" if drafts can't drop the object.
[[nodiscard]] std::string drop_sql(const Schema& schema, const ObjectId& object);

/// Says which stored values the change from `before` can lose or alter, or returns "".
[[nodiscard]] std::string data_loss(
    const Schema& schema, const ObjectId& object, const catalog::Attributes& before
);

/// An expression for assigning `value` to a column of another type. It never truncates text.
[[nodiscard]] std::string converted_value(
    const Schema& schema,
    const std::string& value,
    const std::string& from_type,
    const std::string& to_type
);

/// Moves a new sequence past the values in the column that owns it.
[[nodiscard]] std::string advance_sequence_sql(const Schema& schema, const ObjectId& sequence);

/// The attributes that the catalog would show for a separate index with the name and definition of
/// this primary key or unique constraint. Returns nullopt if USING INDEX can't add the constraint.
[[nodiscard]] std::optional<catalog::Attributes> key_index(
    const Schema& schema, const ObjectId& constraint
);

/// As create_sql, for a constraint whose key_index exists.
[[nodiscard]] std::string key_using_index_sql(const Schema& schema, const ObjectId& constraint);

}  // namespace tapline::draft
