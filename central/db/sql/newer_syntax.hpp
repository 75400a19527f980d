// Rewrites the common new syntax of PostgreSQL 18 so that the parser of 17 can read it. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace tapline::sql {

struct SyntaxRewrite {
    std::size_t offset = 0;
    std::size_t length = 0;
    std::string replacement{};
    /// Keeps the meaning that the replacement loses: set it on the constraint at `offset`.
    std::string_view flag{};
};

/// Returns the rewrite that gets the parser past its error, if there is one. Starting from the
/// error means that a column called "virtual" or "enforced" is never taken for a keyword.
[[nodiscard]] std::optional<SyntaxRewrite> rewrite_newer_syntax(
    std::string_view sql, std::size_t error_offset
);

}  // namespace tapline::sql
