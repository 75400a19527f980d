// Writes names and values into SQL, for the statements that can't take parameters.
#pragma once

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

/// Always in double quotes.
[[nodiscard]] inline std::string quote_name(std::string_view name) {
    return quote_sql(name, '"');
}

/// In quotes only where this server needs them, for SQL that people read or that is compared with
/// the server's own. sql::quote() does the same without a server.
[[nodiscard]] inline std::string quote_name(Session& session, const std::string& name) {
    return session.text("SELECT quote_ident($1)", name);
}

/// It needs standard_conforming_strings, which is PostgreSQL's default.
[[nodiscard]] inline std::string quote_literal(std::string_view text) {
    return quote_sql(text, '\'');
}

/// An E'' string, which means the same under any setting.
[[nodiscard]] inline std::string quote_escaped(std::string_view text) {
    std::string doubled;
    for (const char c : text) {
        doubled.append(c == '\\' ? 2 : 1, c);
    }
    return "E" + quote_literal(doubled);
}

/// ARRAY['a', 'b']::text[]
template <typename Quote = decltype(&quote_literal)>
[[nodiscard]] std::string text_array(
    const std::vector<std::string>& texts, Quote quote = quote_literal
) {
    std::vector<std::string> literals;
    std::ranges::transform(texts, std::back_inserter(literals), quote);
    return "ARRAY[" + joined(literals) + "]::text[]";
}

}  // namespace tapline::pg
