// The facts about the bar's tables that a conversion is planned from.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/sql/comparisons.hpp"
#include "central/schema/rekey/conversion.hpp"

namespace tapline::rekey {

struct Column {
    std::string name;
    std::string type;
    bool not_null = false;
    bool has_default = false;  ///< or is an identity
    std::string obstacle{};    ///< why it can't be converted

    [[nodiscard]] bool is_integer() const {
        return type == "smallint" || type == "integer" || type == "bigint";
    }
};

struct Index {
    std::string name;
    Twin::Kind kind = Twin::Kind::index;
    bool is_unique = false;
    Names columns;             ///< that it sorts by
    std::string body;          ///< see index_body
    std::string extras{};      ///< SQL for what is lost when it is dropped and made again
    std::string tablespace{};  ///< quoted; empty: the database's
};

struct ForeignKey {
    std::string name;
    Names columns;
    std::string parent;
    Names parent_columns;
    std::string actions{};             ///< " ON DELETE CASCADE"
    std::string extras{};              ///< as of an index
    bool deferred_on_request = false;  ///< DEFERRABLE INITIALLY IMMEDIATE
    bool has_action = false;           ///< ON DELETE or ON UPDATE
};

struct Table {
    std::int64_t rows = 0;  ///< the planner's estimate
    std::int64_t bytes = 0;
    std::string obstacle;  ///< why it can't be converted
    std::string page_key;  ///< a NOT NULL column that leads an index; empty: none
    bool has_before_triggers = false;
    bool is_published = false;
    std::vector<Column> columns;
    std::vector<Index> indexes;
    std::vector<ForeignKey> references;
    Names update_triggers;  ///< definitions of those that the fill has to silence
    Names loud_triggers;    ///< names of those that it can't
    Names unproven_checks;  ///< check constraints that are NOT VALID
    Names grouped_by;       ///< descriptions of the views whose GROUP BY relies on the primary key

    /// Both give nullptr if there is none.
    [[nodiscard]] const Column* column(const std::string& name) const;
    [[nodiscard]] const Index* primary() const;
};

struct Schema {
    std::map<std::string, Table> tables;
    std::string ossp_schema;  ///< of the extension uuid-ossp; empty: it isn't installed
    std::vector<sql::ColumnPattern> on_the_wire;
};

/// Reads in one snapshot. Throws as pg::Session.
[[nodiscard]] Schema read_schema(pg::Session& session);

/// A name as it was typed -> its key in Schema::tables. Throws Error{usage, "unknown_table"}.
[[nodiscard]] std::string find_table(const Schema& schema, const std::string& typed);

}  // namespace tapline::rekey
