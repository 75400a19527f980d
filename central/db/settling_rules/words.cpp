#include "central/db/settling_rules/words.hpp"

#include "common/strings.hpp"

namespace tapline::bar {

std::vector<std::string> listed(std::string_view text) {
    text = trimmed(text);
    if (text.starts_with('(') && text.ends_with(')')) {
        text = text.substr(1, text.size() - 2);
    }
    std::vector<std::string> names;
    for (const std::string& part : split_at(text, ',')) {
        names.emplace_back(trimmed(part));
    }
    return names;
}

}  // namespace tapline::bar
