#include "central/schema/autogenerate/model/bounds.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <vector>

#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

using BoundValues = std::vector<std::string>;

/// The items between the outer parentheses.
BoundValues bound_values(const std::string& text) {
    const std::size_t start = text.find('(') + 1;
    return split_list(text.substr(start, text.rfind(')') - start));
}

std::optional<double> bound_number(const std::string& value) {
    const std::string text(trimmed(value, "'"));
    char* end = nullptr;
    const double number = std::strtod(text.c_str(), &end);
    return text.empty() || *end != '\0' ? std::nullopt : std::optional(number);
}

bool is_iso_date(const std::string& value) {
    std::string shape = value;
    std::ranges::replace_if(
        shape, [](char c) { return c >= '0' && c <= '9'; }, '0'
    );
    return shape.starts_with("'0000-00-00") && !shape.ends_with("BC'");
}

bool range_precedes(const std::string& first, const std::string& second) {
    const BoundValues upper = bound_values(first.substr(find_keyword(first, "TO")));
    const BoundValues lower = bound_values(second.substr(0, find_keyword(second, "TO")));
    const auto [end, start] = std::ranges::mismatch(upper, lower);
    if (end == upper.end() || start == lower.end()) {
        return true;
    }
    if (is_iso_date(*end) && is_iso_date(*start)) {
        return *end < *start;
    }
    const std::optional<double> end_number = bound_number(*end);
    const std::optional<double> start_number = bound_number(*start);
    // Quoted digits may be text, so both orders must agree.
    return end_number && start_number && *end_number < *start_number &&
           (!end->starts_with('\'') || *end < *start);
}

}  // namespace

bool bounds_may_overlap(const std::string& left, const std::string& right) {
    const auto both_are = [&](std::string_view form) {
        return left.starts_with(form) && right.starts_with(form);
    };
    if (both_are("FOR VALUES IN")) {
        const BoundValues values = bound_values(left);
        return std::ranges::any_of(bound_values(right), [&](const std::string& value) {
            return std::ranges::contains(values, value);
        });
    }
    return !both_are("FOR VALUES FROM") ||
           (!range_precedes(left, right) && !range_precedes(right, left));
}

}  // namespace tapline::draft
