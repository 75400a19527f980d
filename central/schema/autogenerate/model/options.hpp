// Splits the lists in attribute values. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace tapline::draft {

/// At commas outside quotes and brackets, trimmed.
[[nodiscard]] std::vector<std::string> split_list(std::string_view text);

/// The parts of a printed PRIMARY KEY or UNIQUE constraint.
struct KeyText {
    bool primary = false;
    bool nulls_not_distinct = false;
    std::string columns;  ///< "(a, b)"
    std::string include;  ///< " INCLUDE (c)"
    std::string timing;   ///< " DEFERRABLE INITIALLY DEFERRED"
};

/// False: it is none of the two.
[[nodiscard]] bool read_key(std::string_view definition, KeyText& key);

/// Returns the offset of a reserved word outside strings and quoted names, or npos.
[[nodiscard]] std::size_t find_keyword(std::string_view definition, std::string_view keyword);

}  // namespace tapline::draft
