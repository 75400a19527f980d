// The differences between two sets of named definitions, such as columns or triggers.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/journal/file/difference.hpp"

namespace tapline::journal {

/// prefix: put before each name in the result, e.g. "table pours column ".
[[nodiscard]] inline std::vector<Difference> compare_texts(
    const std::map<std::string, std::string>& expected,
    const std::map<std::string, std::string>& found,
    const std::string& prefix = {}
) {
    std::vector<Difference> differences;
    for (const auto& [name, text] : expected) {
        const auto other = found.find(name);
        if (other == found.end()) {
            differences.push_back({prefix + name, "removed", text, std::nullopt});
        } else if (other->second != text) {
            differences.push_back({prefix + name, "changed", text, other->second});
        }
    }
    for (const auto& [name, text] : found) {
        if (!expected.contains(name)) {
            differences.push_back({prefix + name, "added", std::nullopt, text});
        }
    }
    return differences;
}

}  // namespace tapline::journal
