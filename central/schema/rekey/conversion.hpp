// What a key conversion consists of, and the names of its revisions (docs/reference/rekey.md).
// Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/schema/rekey/sql_text.hpp"

namespace tapline::rekey {

/// An integer column and the column that replaces it.
struct Pair {
    std::string old_column;
    std::string new_column;
    int key = 0;  ///< the number of the table whose key it holds
};

/// An index or foreign key on old columns and its copy on the new ones.
struct Twin {
    /// The conversion's schema stores these as numbers.
    enum class Kind { index, unique, primary, foreign };
    Kind kind = Kind::index;
    std::string old_name;
    std::string new_name;
};

/// A table that gets new columns.
struct Member {
    int number = 0;  ///< from 1, parents first
    std::string name;
    int group = 0;  ///< its turn in an early promotion, from 1; 0: its primary key stays
    std::vector<Pair> pairs;
    std::vector<Twin> twins;
    bool has_key = false;  ///< pairs.front() is its own key, not a reference

    [[nodiscard]] bool is_key(const Pair& pair) const { return has_key && &pair == pairs.data(); }

    [[nodiscard]] Renames renames() const;
    [[nodiscard]] Names old_columns() const;
    [[nodiscard]] Names new_columns() const;
};

struct Conversion {
    std::string name;  ///< "rekey1"
    std::string type;  ///< "uuid" or "bigint"
    std::vector<Member> members;
    /// The primary keys move in revisions of their own instead of in the contract. From then on a
    /// query can no longer group by an old key alone.
    bool early_promotion = false;

    [[nodiscard]] bool is_uuid() const { return type == "uuid"; }

    /// Holds its description, maps and functions.
    [[nodiscard]] std::string schema() const { return "tapline_" + name; }

    [[nodiscard]] const Member& member(int number) const;
    [[nodiscard]] int groups() const;
    [[nodiscard]] std::string map(int key) const;
    /// SQL: the stored rows of all twins, for a FROM clause.
    [[nodiscard]] std::string stored_twins() const;
    /// Keeps the old primary key unique after an early promotion.
    [[nodiscard]] std::string spare_index(const Member& table) const;
    /// Ids of its revisions in order, the contract last.
    [[nodiscard]] Names steps() const;

    /// SQL: the value that belongs into the new column of the row.
    [[nodiscard]] std::string new_value(const Pair& pair, const std::string& row = "t") const;
    /// SQL: the row `t` has a new value that doesn't belong to its old one.
    [[nodiscard]] std::string is_mismatched(const Member& table, const Pair& pair) const;
    /// SQL: true unless a page of the fill runs this statement.
    [[nodiscard]] std::string is_not_filling() const;
    /// PL/pgSQL: gives the new column the privileges that were granted on the old one.
    [[nodiscard]] std::string copy_grants(const Member& table, const Pair& pair) const;
};

/// SQL that is true and marks the transaction as a page of the fill. A page that meets a locked row
/// gives up soon, because writers may be waiting for the rows that it has.
inline constexpr std::string_view begin_filling =
    "(SELECT set_config('tapline.rekey_fill', 'on', true) || set_config('lock_timeout', '20ms', "
    "true)) <> ''";

/// SQL: the row lacks a new value.
[[nodiscard]] std::string is_unfilled(const Member& table);
/// SQL: the table's primary key is on new columns.
[[nodiscard]] std::string is_promoted(const Member& table);
/// SQL: the texts as an array.
[[nodiscard]] std::string text_array(const Names& texts);

enum class Stage { map, expand, fill, indexes, dual, promote, contract };

struct StepName {
    std::string conversion;
    Stage stage = Stage::map;
};

/// nullopt: no conversion has a revision with this id.
[[nodiscard]] std::optional<StepName> read_step_name(std::string_view id);

}  // namespace tapline::rekey
