// Finds the name that somebody has probably mistyped.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

namespace tapline {

/// Whether one begins the other, or they share three quarters of their letters in order.
[[nodiscard]] inline bool is_similar(std::string_view typed, std::string_view name) {
    if (typed.size() > 2 && (name.starts_with(typed) || typed.starts_with(name))) {
        return true;
    }
    std::vector<std::size_t> common(name.size() + 1);  // lengths of common subsequences
    for (const char letter : typed) {
        const std::vector<std::size_t> before = common;
        for (std::size_t i = 0; i < name.size(); ++i) {
            common[i + 1] = letter == name[i] ? before[i] + 1 : std::max(before[i + 1], common[i]);
        }
    }
    return common.back() * 8 >= (typed.size() + name.size()) * 3;
}

}  // namespace tapline
