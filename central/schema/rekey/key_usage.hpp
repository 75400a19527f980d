// Finds out how a function or view relies on the type, position and order of a table's keys. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/sql/name.hpp"

namespace tapline::rekey {

/// The table to look for. Names are spelled as in the catalog.
struct KeyTable {
    sql::Name name;
    std::vector<std::string> keys;
    bool is_trigger_row = false;                   ///< NEW and OLD are rows of this table
    bool is_result_row = false;                    ///< the function returns this table's row type
    std::vector<std::string> transition_tables{};  ///< the trigger's REFERENCING names
};

/// A call that has a key as one of its arguments.
struct KeyArgument {
    sql::Name function;
    std::int64_t argument_count = 0;
    std::int64_t position = 0;  ///< from 1
    std::string parameter;      ///< set if the argument is passed by name
};

struct KeyUsage {
    bool inserts_by_position = false;
    /// It matches `*` with another list of columns, or builds the table's row from a list.
    bool uses_row_by_position = false;
    bool returns_key_as_integer = false;
    bool orders_by_key = false;
    /// The findings are incomplete: it builds SQL at run time, or the parser can't read it.
    bool is_opaque = false;
    std::vector<KeyArgument> arguments;
};

struct FunctionSource {
    std::string language;
    std::string definition;  ///< the whole CREATE statement
    std::string body;
    std::vector<std::string> result_types;  ///< one per column; none for void
};

[[nodiscard]] KeyUsage key_usage(const FunctionSource& function, const KeyTable& table);
[[nodiscard]] KeyUsage key_usage_of_query(const std::string& query, const KeyTable& table);

}  // namespace tapline::rekey
