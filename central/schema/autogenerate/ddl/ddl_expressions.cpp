// Adjusts printed expressions that PostgreSQL would store in another form when it reads them back.
// Both forms mean the same, but schema dumps would differ.
#include <cstddef>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/revision/tokens.hpp"

namespace tapline::draft::ddl {

namespace {

struct Parentheses {
    std::size_t start = 0;     ///< The offset of the opening one in the result.
    std::string connective{};  ///< " AND " or " OR ", if one stands directly between them.
};

}  // namespace

std::string preserve_expressions(std::string_view sql) {
    constexpr std::string_view array_cast = "::text[]";
    std::string result;
    std::vector<Parentheses> open;
    std::size_t skip_until = 0;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (token.offset < skip_until) {
            continue;
        }
        if (token.text == "(") {
            open.push_back({result.size()});
        } else if (!open.empty() && (token.text == "AND" || token.text == "OR")) {
            open.back().connective = fmt::format(" {} ", token.text);
        }
        result += token.text;
        if (token.text != ")" || open.empty()) {
            continue;
        }
        const Parentheses closed = open.back();
        open.pop_back();
        const std::string_view before = std::string_view(result).substr(0, closed.start);
        const std::string_view inside = std::string_view(result).substr(closed.start + 1);
        const std::string_view after = sql.substr(token.offset + 1);
        if ((before.ends_with(" ANY (") || before.ends_with(" ALL (")) &&
            inside.starts_with("ARRAY[") && after.starts_with(array_cast)) {
            // This is `varchar IN (…)`. An explicit cast would be moved onto each element.
            result.pop_back();
            result.erase(closed.start, 1);
            skip_until = token.offset + 1 + array_cast.size();
        } else if (before.ends_with('(') && !closed.connective.empty() && after.starts_with(closed.connective)) {
            // This is `x BETWEEN … AND y`. The cast isn't stored, but keeps the ANDs nested.
            result += "::boolean";
        }
    }
    return result;
}

}  // namespace tapline::draft::ddl
