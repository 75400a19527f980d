// Orders names as people expect: tap-2 comes before tap-10. Pure.
#pragma once

#include <algorithm>
#include <string_view>
#include <utility>

namespace tapline {

/// Compares runs of digits by their value, however long, and ignores the case of ASCII letters.
/// Names that are equal in this sense, such as "a01" and "A1", are ordered by their bytes.
[[nodiscard]] inline bool natural_less(std::string_view left, std::string_view right) {
    const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
    const auto lower = [](char c) {
        return static_cast<unsigned char>(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    };
    const auto take_number = [](std::string_view& text) {
        std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
        text.remove_prefix(digits.size());
        digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
        return std::pair(digits.size(), digits);
    };
    std::string_view a = left;
    std::string_view b = right;
    while (!a.empty() && !b.empty()) {
        if (is_digit(a.front()) && is_digit(b.front())) {
            if (const auto first = take_number(a), second = take_number(b); first != second) {
                return first < second;
            }
        } else if (lower(a.front()) != lower(b.front())) {
            return lower(a.front()) < lower(b.front());
        } else {
            a.remove_prefix(1);
            b.remove_prefix(1);
        }
    }
    return a.empty() && b.empty() ? left < right : a.empty();
}

}  // namespace tapline
