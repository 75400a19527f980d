#include "central/schema/catalog/default_value.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "central/schema/catalog/normalise.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view integers[] = {"smallint", "integer", "bigint"};
constexpr std::string_view texts[] = {"text", "character varying"};

/// "numeric(10,2)" and "character varying(50)" are of their kind, too.
template <std::size_t Size>
bool has_base_type(std::string_view type, const std::string_view (&kinds)[Size]) {
    return std::ranges::contains(kinds, type.substr(0, type.find('(')));
}

struct Literal {
    std::string value;
    std::string cast;     ///< empty: none
    bool quoted = false;  ///< quotes inside stay doubled
};

/// 0.00, (0)::numeric, 'x'::text; nullopt: anything else.
std::optional<Literal> parse_literal(std::string_view text) {
    Literal literal;
    std::size_t end = 0;
    if (text.starts_with('\'')) {
        for (end = 1; end < text.size(); ++end) {
            if (text[end] != '\'') {
                continue;
            }
            if (end + 1 < text.size() && text[end + 1] == '\'') {
                ++end;
                continue;
            }
            break;
        }
        literal.value = text.substr(1, end - 1);
        literal.quoted = true;
        ++end;
    } else {
        const bool enclosed = text.starts_with('(');
        end = text.find(enclosed ? ")" : "::");
        literal.value = text.substr(enclosed ? 1 : 0, end - (enclosed ? 1 : 0));
        end += enclosed ? 1 : 0;
    }
    if (end < text.size()) {
        const std::string_view rest = text.substr(end);
        if (!rest.starts_with("::")) {
            return std::nullopt;
        }
        literal.cast = rest.substr(2);
    }
    return literal;
}

/// "-0012.50" -> "-12.5"; nullopt: no plain number.
std::optional<std::string> plain_number(std::string_view text) {
    const bool negative = text.starts_with('-');
    text.remove_prefix(negative ? 1 : 0);
    const std::size_t point = std::min(text.find('.'), text.size());
    std::string whole(text.substr(0, point));
    std::string part(text.substr(std::min(point + 1, text.size())));
    if (whole.empty() || (whole + part).find_first_not_of("0123456789") != std::string::npos) {
        return std::nullopt;
    }
    whole.erase(0, std::min(whole.find_first_not_of('0'), whole.size() - 1));
    part.erase(part.find_last_not_of('0') + 1);
    const bool zero = whole == "0" && part.empty();
    return (negative && !zero ? "-" : "") + whole + (part.empty() ? "" : "." + part);
}

/// What a column of that type gets; nullopt: it isn't known without a server.
std::optional<std::string> evaluate_default(std::string_view type, std::string_view text) {
    const std::optional<Literal> literal = parse_literal(text);
    if (!literal) {
        return std::nullopt;
    }
    if (has_base_type(type, texts)) {
        // A cast with a length would truncate the text.
        const bool whole = std::ranges::contains(texts, literal->cast);
        return literal->quoted && whole ? std::optional(literal->value) : std::nullopt;
    }
    const bool numeric = type.substr(0, type.find('(')) == "numeric";
    if (!numeric && !has_base_type(type, integers)) {
        return std::nullopt;
    }
    const bool lossless =
        literal->cast.empty() || literal->cast == "numeric" ||
        (has_base_type(literal->cast, integers) && literal->value.find('.') == std::string::npos);
    return lossless ? plain_number(literal->value) : std::nullopt;
}

}  // namespace

bool same_default(std::string_view type, std::string_view a, std::string_view b) {
    if (const auto value = evaluate_default(type, a); value && value == evaluate_default(type, b)) {
        return true;
    }
    return same_definition(a, b);
}

}  // namespace tapline::catalog
