// The name of a table or function, as the parser reports it.
#pragma once

#include <compare>
#include <string>

namespace tapline::sql {

/// Both parts are spelled as in the catalog: without quotes, and folded unless they were quoted.
struct Name {
    std::string schema;  ///< empty if the statement leaves it to search_path
    std::string name;

    /// Whether both may be the same object under some search_path.
    [[nodiscard]] bool may_be(const Name& other) const {
        return name == other.name &&
               (schema.empty() || other.schema.empty() || schema == other.schema);
    }

    /// Returns "till.sales", or just "sales" in the default schema. The result isn't SQL.
    [[nodiscard]] std::string text() const {
        return schema.empty() || schema == "public" ? name : schema + "." + name;
    }

    // NOLINTNEXTLINE(modernize-use-nullptr): the generated comparison is with a literal 0.
    auto operator<=>(const Name&) const = default;
};

}  // namespace tapline::sql
