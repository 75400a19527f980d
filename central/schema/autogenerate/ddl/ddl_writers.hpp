// The functions that write SQL for each kind of object. The planner calls them through
// object_sql.hpp, which adds the object's owner, privileges and comment.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "central/schema/autogenerate/ddl/ddl_diff.hpp"

namespace tapline::draft::ddl {

/// The statements that change an object in place, or nullopt if it must be recreated.
using Alteration = std::optional<std::string>;

// ddl_expressions.cpp
[[nodiscard]] std::string preserve_expressions(std::string_view sql);

// ddl_privileges.cpp
[[nodiscard]] std::string role_sql(const std::string& role);
/// Sets the owner, the privileges and the comment.
[[nodiscard]] std::string properties_sql(const Diff& diff);
[[nodiscard]] std::string default_privileges_sql(const Diff& diff);

// ddl_storage.cpp
/// Returns " WITH (fillfactor='70')", or "" if there are no storage parameters.
[[nodiscard]] std::string with_clause(const Diff& diff);
/// The USING, WITH and TABLESPACE clauses of a table or view.
[[nodiscard]] std::string storage_clauses(const Diff& diff);
/// Changes what storage_clauses() sets, and the persistence. `target` is the text after ALTER.
[[nodiscard]] std::string alter_storage(const Diff& diff, const std::string& target);
/// The OPTIONS clause that sets or changes a foreign-data wrapper's options, or "".
[[nodiscard]] std::string foreign_options(const Diff& diff, const std::string& attribute);

// ddl_tables.cpp
/// Includes the properties, because an identity sequence must have its owner before its grants.
[[nodiscard]] std::string create_table(const Diff& table, const ObjectIds& inlined);
[[nodiscard]] Alteration alter_table(const Diff& table);

// ddl_columns.cpp
[[nodiscard]] std::string column_definition(const Diff& column, bool with_default);
/// Sets everything that column_definition() can't express, including the properties.
[[nodiscard]] std::string complete_column(const Diff& column);
/// Sets the storage, compression, statistics target and options.
[[nodiscard]] std::string column_settings(const Diff& column);
[[nodiscard]] Alteration alter_column(const Diff& column);
[[nodiscard]] std::string column_data_loss(const Diff& column);
/// Returns "TABLE public.pours ALTER COLUMN x".
[[nodiscard]] std::string column_target(const ObjectId& column);

// ddl_conversions.cpp
[[nodiscard]] std::string convert(
    const Schema& schema,
    const std::string& value,
    const std::string& from_type,
    const std::string& to_type
);
/// Says how the change of the attribute "type" can alter values, or returns "".
[[nodiscard]] std::string conversion_loss(const Diff& diff);

// ddl_sequences.cpp
[[nodiscard]] std::string create_sequence(const Diff& sequence);
[[nodiscard]] Alteration alter_sequence(const Diff& sequence);
[[nodiscard]] std::string identity_clause(const Diff& sequence);
[[nodiscard]] std::string advance_sequence(const Diff& sequence);

// ddl_indexes.cpp
[[nodiscard]] std::string create_index(const Diff& index);
[[nodiscard]] Alteration alter_index(const Diff& index);
[[nodiscard]] std::string create_constraint(const Diff& constraint);
[[nodiscard]] Alteration alter_constraint(const Diff& constraint);
[[nodiscard]] std::optional<catalog::Attributes> index_for_key(const Diff& constraint);
[[nodiscard]] std::string create_key_using_index(const Diff& constraint);
[[nodiscard]] std::string create_statistics(const Diff& statistics);
[[nodiscard]] Alteration alter_statistics(const Diff& statistics);

// ddl_views.cpp
[[nodiscard]] std::string create_view(const Diff& view);
[[nodiscard]] Alteration alter_view(const Diff& view);

// ddl_types.cpp
[[nodiscard]] std::string create_type(const Diff& type);
[[nodiscard]] Alteration alter_type(const Diff& type);
[[nodiscard]] std::string type_data_loss(const Diff& type);
[[nodiscard]] std::string create_domain(const Diff& domain);
[[nodiscard]] Alteration alter_domain(const Diff& domain);
[[nodiscard]] std::string create_collation(const Diff& collation);

// ddl_routines.cpp
[[nodiscard]] std::string create_routine(const Diff& routine);
[[nodiscard]] Alteration alter_routine(const Diff& routine);
[[nodiscard]] std::string create_aggregate(const Diff& aggregate);
[[nodiscard]] std::string create_operator(const Diff& op);
[[nodiscard]] std::string create_cast(const Diff& cast);

// ddl_triggers.cpp
/// Also creates rules.
[[nodiscard]] std::string create_trigger(const Diff& trigger);
[[nodiscard]] std::string create_event_trigger(const Diff& trigger);
/// Also alters rules and event triggers.
[[nodiscard]] Alteration alter_trigger(const Diff& trigger);
[[nodiscard]] std::string create_policy(const Diff& policy);
[[nodiscard]] Alteration alter_policy(const Diff& policy);

// ddl_database.cpp
[[nodiscard]] std::string create_schema(const Diff& schema);
[[nodiscard]] std::string create_extension(const Diff& extension);
[[nodiscard]] Alteration alter_extension(const Diff& extension);
[[nodiscard]] std::string create_publication(const Diff& publication);
[[nodiscard]] Alteration alter_publication(const Diff& publication);
[[nodiscard]] std::string create_wrapper(const Diff& wrapper);
[[nodiscard]] Alteration alter_wrapper(const Diff& wrapper);
[[nodiscard]] std::string create_server(const Diff& server);
[[nodiscard]] Alteration alter_server(const Diff& server);

}  // namespace tapline::draft::ddl
