#include "central/schema/lint/condition.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "central/schema/lint/expression.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

constexpr unsigned if_less = 1;
constexpr unsigned if_equal = 2;
constexpr unsigned if_greater = 4;

/// PostgreSQL doesn't look into longer lists (MAX_SAOP_ARRAY_SIZE).
constexpr std::size_t max_list_items = 100;
constexpr int max_condition_depth = 8;

Condition comparison(const std::string& column, std::string_view symbol, Node value) {
    // An operator's index is its set of outcomes.
    constexpr std::array<std::string_view, 7> symbols{"", "<", "=", "<=", ">", "<>", ">="};
    const auto* const position = std::ranges::find(symbols, symbol);
    const auto constant = constant_text(value);
    if (!constant || position == symbols.end()) {
        return {};
    }
    const auto outcomes = static_cast<unsigned>(position - symbols.begin());
    return {Condition::Kind::comparison, {}, column, outcomes, *constant};
}

Condition list_condition(const std::string& column, Node list) {
    Condition result{Condition::Kind::any};
    for (const Node value : list.items()) {
        result.parts.push_back(comparison(column, "=", value));
    }
    return result.parts.empty() || result.parts.size() > max_list_items ? Condition{} : result;
}

/// pg_dump prints a comparison of varchar with casts to text.
Node without_text_cast(Node node) {
    return node.is("TypeCast") && type_of(node["typeName"]).name == "text" ? node["arg"] : node;
}

Condition read_operator(Node node) {
    const std::string column = column_of(without_text_cast(node["lexpr"]));
    const std::string kind = node["kind"].text();
    const std::string symbol = joined(node["name"].strings());
    const Node right = without_text_cast(node["rexpr"]);
    if (column.empty()) {
        return {};
    }
    if (kind == "AEXPR_IN" || kind == (symbol == "=" ? "AEXPR_OP_ANY" : "AEXPR_OP_ALL")) {
        const Condition list =
            list_condition(column, right[kind == "AEXPR_IN" ? "items" : "elements"]);
        return symbol == "=" ? list : symbol == "<>" ? negated(list) : Condition{};
    }
    if (kind == "AEXPR_BETWEEN" || kind == "AEXPR_NOT_BETWEEN") {
        const auto ends = right["items"].items();
        const Condition between{
            Condition::Kind::all,
            {comparison(column, ">=", ends.at(0)), comparison(column, "<=", ends.at(1))}};
        return kind == "AEXPR_BETWEEN" ? between : negated(between);
    }
    return kind == "AEXPR_OP" ? comparison(column, symbol, right) : Condition{};
}

Condition read_nested(Node node, int depth) {
    if (!node.is("BoolExpr") || depth == max_condition_depth) {
        return node.is("A_Expr") ? read_operator(node) : Condition{};
    }
    const std::string operation = node["boolop"].text();
    Condition result{operation == "OR_EXPR" ? Condition::Kind::any : Condition::Kind::all};
    for (const Node argument : node["args"].items()) {
        result.parts.push_back(read_nested(argument, depth + 1));
    }
    return operation == "NOT_EXPR" ? negated(std::move(result.parts.at(0))) : result;
}

std::optional<std::int64_t> whole_number(const std::string& text) {
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc{} && *end == '\0' ? std::optional(number) : std::nullopt;
}

/// Splits an ISO date or time into "2026-01-01 00:00:00" and its zone.
std::optional<std::pair<std::string, std::string>> split_time(const std::string& text) {
    std::string time = "0000-00-00 00:00:00";
    std::size_t length = 0;
    for (; length < std::min(text.size(), time.size()); ++length) {
        const char c = text[length];
        if (time[length] == '0' ? c < '0' || c > '9' : c != time[length]) {
            break;
        }
        time[length] = c;
    }
    if (length != 10 && length != 16 && length != 19) {
        return std::nullopt;
    }
    return std::pair(time, text.substr(length));
}

/// Returns the possible outcomes. The order of texts depends on the collation.
unsigned compare_constants(const std::string& left, const std::string& right, bool ignore_zones) {
    const auto order = [](const auto& a, const auto& b) {
        return a == b ? if_equal : std::min(a, b) == a ? if_less : if_greater;
    };
    if (const auto a = whole_number(left), b = whole_number(right); a && b) {
        return order(*a, *b);
    }
    if (const auto a = split_time(left), b = split_time(right); a && b) {
        const bool same_zone =
            a->second == b->second || (ignore_zones && (a->second.empty() || b->second.empty()));
        return same_zone ? order(a->first, b->first) : if_less | if_equal | if_greater;
    }
    return left == right ? if_equal : if_less | if_greater;
}

bool comparison_implies(const Condition& fact, const Condition& goal, bool ignore_zones) {
    if (fact.kind != Condition::Kind::comparison || goal.kind != Condition::Kind::comparison ||
        (!goal.column.empty() && fact.column != goal.column)) {
        return false;
    }
    const unsigned order = compare_constants(fact.constant, goal.constant, ignore_zones);
    if (order == if_equal || fact.outcomes == if_equal) {
        return ((order == if_equal ? fact.outcomes : order) & ~goal.outcomes) == 0;
    }
    // For example, x <= 1 and 1 < 2 give x < 2.
    return (order == if_less || order == if_greater) && (fact.outcomes & ~if_equal) == order &&
           (goal.outcomes & order) != 0;
}

}  // namespace

void Condition::rename_column(const std::string& from, const std::string& to) {
    if (column == from) {
        column = to;
    }
    for (Condition& part : parts) {
        part.rename_column(from, to);
    }
}

Condition read_condition(Node expression) {
    return read_nested(expression, 0);
}

Condition read_bound(Node bound, const std::string& key) {
    const auto lower = bound["lowerdatums"].items();
    const auto upper = bound["upperdatums"].items();
    if (lower.size() != 1 || upper.size() != 1) {
        return list_condition(key, bound["listdatums"]);
    }
    Condition range{Condition::Kind::all};
    if (column_of(lower[0]) != "minvalue") {
        range.parts.push_back(comparison(key, ">=", lower[0]));
    }
    if (column_of(upper[0]) != "maxvalue") {
        range.parts.push_back(comparison(key, "<", upper[0]));
    }
    return range;
}

Condition negated(Condition condition) {
    using enum Condition::Kind;
    if (condition.kind == all || condition.kind == any) {
        condition.kind = condition.kind == all ? any : all;
    }
    condition.outcomes ^= if_less | if_equal | if_greater;
    for (Condition& part : condition.parts) {
        part = negated(std::move(part));
    }
    return condition;
}

bool implies(const Condition& fact, const Condition& goal, bool ignore_zones) {
    const auto follows = [&](const Condition& part) { return implies(fact, part, ignore_zones); };
    const auto proves = [&](const Condition& part) { return implies(part, goal, ignore_zones); };
    if (goal.kind == Condition::Kind::all) {
        return std::ranges::all_of(goal.parts, follows);
    }
    if (fact.kind == Condition::Kind::any) {
        return std::ranges::all_of(fact.parts, proves);
    }
    return std::ranges::any_of(goal.parts, follows) || std::ranges::any_of(fact.parts, proves) ||
           comparison_implies(fact, goal, ignore_zones);
}

}  // namespace tapline::lint
