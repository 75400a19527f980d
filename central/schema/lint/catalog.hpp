// Lint's model of the schema before a statement, including the effects of earlier statements. It is
// a pure, copyable value and covers only what hazards depend on.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/lint/condition.hpp"
#include "central/schema/lint/tracked_map.hpp"
#include "central/schema/lint/type.hpp"

namespace tapline::lint {

/// What a definition names: "relation t", "function f", "type t", "collation c" and "column c".
using Uses = std::set<std::string>;

struct Column {
    std::string name;
    Type type;
    bool not_null = false;
    bool has_default = false;  ///< also identity, serial and generated ones
    bool fresh = false;        ///< added by the file at hand
    bool blank = false;        ///< fresh, and NULL in every row so far
    std::string collation{};   ///< its COLLATE clause, which a change of type without one resets
    bool is_virtual = false;   ///< generated when it is read
    bool is_generated = false;
    Uses uses{};  ///< of its default or its generation
};

enum class ConstraintKind { check, primary_key, unique, foreign_key, exclusion };

struct Constraint {
    std::string name;
    ConstraintKind kind = ConstraintKind::check;
    std::vector<std::string> columns;  ///< its own; a CHECK's: those it mentions
    std::string references;            ///< the table of a foreign key
    std::set<std::string> constants;   ///< literals of a CHECK
    std::set<std::string> never_null;  ///< columns that a CHECK proves not null
    bool valid = true;
    bool fresh = false;
    std::set<std::string> computed_from{};          ///< columns in the expressions of an EXCLUDE
    Condition condition{};                          ///< of a CHECK
    std::vector<std::string> referenced_columns{};  ///< empty: the primary key
    std::string key_options{};  ///< the actions, match type and deferral of a foreign key
    bool is_not_null = false;   ///< a NOT NULL constraint, which lint keeps as a CHECK
    bool no_inherit = false;
    bool enforced = true;
    std::vector<std::string> included{};  ///< the INCLUDE columns of its index
    std::string method = "btree";         ///< of its index
    Uses uses{};
};

/// A trigger, policy or rule.
struct Part {
    Uses uses;
    std::vector<std::string> arguments{};  ///< of a trigger
};

enum class RelationKind { table, view, materialized_view, foreign_table, sequence };

struct Relation {
    RelationKind kind = RelationKind::table;
    std::vector<Column> columns{};
    std::vector<Constraint> constraints{};
    /// Made by the file at hand: empty, and nobody else uses it.
    bool fresh = false;
    /// False: columns or constraints may exist that aren't listed (LIKE, INHERITS, AS SELECT).
    bool complete = true;
    bool unlogged = false;
    bool large = false;  ///< made by the file at hand, and filled from a whole existing table
    std::vector<std::string> partition_key{};  ///< empty: not partitioned
    std::string parent{};                      ///< of a partition
    std::string default_partition{};           ///< of a partitioned table; empty: none
    Condition bound{};                         ///< of a partition
    std::set<std::string> inherits{};
    std::string access_method{};         ///< empty: unknown
    bool has_existing_children = false;  ///< a new parent of a table that is in use
    bool from_query = false;  ///< created AS SELECT, so its columns start without NOT NULL
    Uses uses{};              ///< of a view, or a typed table
    std::map<std::string, Part> parts{};  ///< by kind and name: "trigger t"

    [[nodiscard]] bool has_storage() const noexcept {
        return kind != RelationKind::view && kind != RelationKind::foreign_table;
    }

    [[nodiscard]] const Column* column(std::string_view name) const noexcept;
    [[nodiscard]] Column* column(std::string_view name) noexcept;
    [[nodiscard]] const Constraint* constraint(std::string_view name) const noexcept;
    [[nodiscard]] Constraint* constraint(std::string_view name) noexcept;
    void drop_column(std::string_view name);
    void drop_constraint(std::string_view name);
};

struct Index {
    std::string table{};
    std::vector<std::string> columns{};  ///< those it mentions
    bool unique = false;                 ///< on plain columns, without WHERE
    bool fresh = false;
    /// An expression or a WHERE is in it: PostgreSQL builds it again whatever the change of type.
    bool computed = false;
    std::set<std::string> also_reads{};  ///< in INCLUDE, or in the expressions of an EXCLUDE
    std::string method = "btree";
    std::string details{};  ///< fingerprint of its expressions, operator classes and collations
    bool of_constraint = false;
    Uses uses{};
};

struct Domain {
    Type base;
    bool fresh = false;
    bool not_null = false;
    std::set<std::string> checks{};
    bool has_default = false;
    bool volatile_default = false;
    std::string collation{};
    Uses uses{};

    [[nodiscard]] bool constrained() const noexcept { return not_null || !checks.empty(); }
};

/// All overloads of a name are one.
struct Function {
    bool is_volatile = true;
    Uses uses{};  ///< of its signature, and of a body that PostgreSQL parses
    std::map<std::size_t, std::string> bodies{};  ///< those in strings, by the number of parameters
};

/// A composite or a range.
struct DerivedType {
    bool is_composite = false;
    Uses uses{};
};

// For TrackedMap.
[[nodiscard]] Uses links_of(const std::string& name, const Relation& relation);
[[nodiscard]] Uses links_of(const std::string& name, const Index& index);
[[nodiscard]] Uses links_of(const std::string& name, const Function& function);

/// Objects are named as people write them: "pours", "tapline.receipt"; `public.` is left out.
struct Catalog {
    TrackedMap<Relation> relations;
    TrackedMap<Index> indexes;
    TrackedMap<Function> functions;
    TrackedMap<Domain> domains;
    TrackedMap<std::set<std::string>> enums;  ///< values, as far as known
    TrackedMap<DerivedType> derived_types;
    /// Everything else that the file at hand has made: "function f", "trigger t on pours" …; also
    /// "no index i" for one that it has dropped.
    std::set<std::string, std::less<>> fresh_objects;
    bool has_history = false;  ///< an earlier file has created tables

    [[nodiscard]] const Relation* relation(std::string_view name) const noexcept;
    [[nodiscard]] Relation* relation(std::string_view name);
    /// Adds an unknown table as one that exists.
    Relation& assume_relation(const std::string& name);
    /// Not made by the file at hand; what isn't known counts as existing.
    [[nodiscard]] bool existing(std::string_view relation_name) const noexcept;
    [[nodiscard]] bool is_partitioned(std::string_view table) const noexcept;
    /// Existing, or filled by the file at hand from a whole table.
    [[nodiscard]] bool holds_rows(std::string_view relation_name) const noexcept;
    /// Existing, and a column that the file at hand hasn't added.
    [[nodiscard]] bool existing_column(std::string_view relation, std::string_view column) const;
    /// nullptr: table or column isn't known.
    [[nodiscard]] const Column* column(std::string_view relation, std::string_view name) const;
    /// All of them were added by the file at hand and are NULL in every row.
    [[nodiscard]] bool all_blank(std::string_view relation, const std::vector<std::string>& columns)
        const;
    [[nodiscard]] std::vector<const Index*> indexes_of(std::string_view table) const;
    /// Tables whose foreign keys refer to it, and those that its own refer to; without itself.
    [[nodiscard]] std::set<std::string> linked_tables(std::string_view table) const;

    /// Partitions and inheritance children at all levels.
    [[nodiscard]] std::set<std::string> descendants(const std::string& table) const;
    /// The other tables of the foreign keys that the column is part of, at either end.
    [[nodiscard]] std::set<std::string> tables_linked_by(
        const std::string& table, const std::string& column
    ) const;

    /// Adds a number to a generated name that is taken, as PostgreSQL does.
    [[nodiscard]] std::string unused_name(const std::string& table, const std::string& name) const;
    void rename_type(const std::string& from, const std::string& to);
    void drop_relation(const std::string& name);
    void rename_relation(const std::string& from, const std::string& to);
    /// The type's domain, the domain below that, and so on. Empty for any other type.
    [[nodiscard]] std::vector<std::string> domain_chain(const Type& type) const;
    /// Merges the chain into one domain. Any other type gives a domain without rules.
    [[nodiscard]] Domain resolve_domain(const Type& type) const;

    /// Call it after each statement.
    void update_links();
    /// Runs `changes`, and then puts everything back.
    void try_out(const std::function<void()>& changes);
    /// What was made is in use from now on: the next file finds rows and clients there.
    void mark_in_use();
};

/// node: a RangeVar. "" for nothing.
[[nodiscard]] std::string relation_name(Node node);
/// {"tapline", "receipt"} -> "tapline.receipt".
[[nodiscard]] std::string dotted(const std::vector<std::string>& parts);
/// "tapline.receipt", "x" -> "tapline.x": an index or a renamed table stays in its schema.
[[nodiscard]] std::string in_schema_of(std::string_view relation, const std::string& name);

}  // namespace tapline::lint
