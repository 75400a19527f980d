// Searches and edits SQL by its tokens. This is for edits that must keep the rest of the text, and
// for text that the parser can't take; analyze.hpp answers what a statement does. Pure.
#pragma once

#include <string>
#include <string_view>

#include "central/db/sql/name.hpp"

namespace tapline::sql {

/// Adds quotes if the name of a table or column needs them.
[[nodiscard]] std::string quote(const std::string& identifier);
[[nodiscard]] std::string quote(const Name& name);

/// Whether the name occurs outside comments, in any spelling. Strings are searched too, because
/// they may be function bodies or dynamic SQL. A name with a schema must occur with it.
[[nodiscard]] bool mentions(std::string_view sql, const Name& name);

/// Replaces the name outside comments and strings.
[[nodiscard]] std::string replace_name(
    std::string_view sql, const Name& name, std::string_view replacement
);

/// Replaces the `:keys` of a batch step, which PostgreSQL's grammar doesn't know.
[[nodiscard]] std::string bind_keys(std::string_view sql, std::string_view parameter = "$1");

/// Removes the final semicolons, also before a comment, so that the text can be a subquery.
[[nodiscard]] std::string strip_terminator(std::string_view sql);

/// Returns the highest n of any $n, or 0.
[[nodiscard]] int highest_parameter(std::string_view sql);

}  // namespace tapline::sql
