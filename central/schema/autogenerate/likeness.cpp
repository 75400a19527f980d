#include "central/schema/autogenerate/likeness.hpp"

#include <algorithm>

#include "common/strings.hpp"

namespace tapline::draft {

namespace {

std::string snake_case(const std::string& name) {
    std::string text;
    char previous = 0;
    for (const char c : name) {
        text += c >= 'A' && c <= 'Z' && previous >= 'a' && previous <= 'z' ? "_" : "";
        text += c == ' ' ? '_' : c;
        previous = c;
    }
    return lower_case(trimmed(text, "_"));
}

bool is_plural_of(const std::string& plural, const std::string& word) {
    return plural == word + "s" || plural == word + "es" ||
           (word.ends_with('y') && plural == word.substr(0, word.size() - 1) + "ies");
}

bool adds_no_meaning(std::string_view longer, const std::string& name, const std::string& table) {
    constexpr std::string_view suffixes[] = {"at", "on", "number", "name"};
    if (longer.ends_with("_" + name)) {
        const std::string prefix(longer.substr(0, longer.size() - name.size() - 1));
        return prefix == "is" || prefix == "has" || prefix == table || is_plural_of(table, prefix);
    }
    return is_plural_of(std::string(longer), name) ||
           (take_prefix(longer, name + "_") && std::ranges::contains(suffixes, longer));
}

bool has_word_of(const std::string& name, const std::string& other) {
    return std::ranges::any_of(split_at(other, '_'), [&name](const std::string& word) {
        return word.size() >= 3 && name.find(word) != std::string::npos;
    });
}

std::string type_family(const std::string& type) {
    constexpr std::string_view families[] = {
        " smallint integer bigint numeric real double ",
        " text character citext public.citext ",
        " date timestamp ",
        " json jsonb "};
    const std::string word = ' ' + type.substr(0, type.find_first_of(" ([")) + ' ';
    for (const std::string_view family : families) {
        if (family.find(word) != std::string_view::npos) {
            return std::string(family) + (type.ends_with(']') ? "[]" : "");
        }
    }
    return type;
}

}  // namespace

NameLikeness compare_names(
    const std::string& left, const std::string& right, const std::string& container
) {
    const std::string a = snake_case(left), b = snake_case(right), table = snake_case(container);
    if (joined(split_at(a, '_'), "") == joined(split_at(b, '_'), "") ||
        adds_no_meaning(a, b, table) || adds_no_meaning(b, a, table)) {
        return NameLikeness::equivalent;
    }
    return has_word_of(a, b) || has_word_of(b, a) ? NameLikeness::related : NameLikeness::unrelated;
}

bool are_similar_types(const std::string& left, const std::string& right) {
    return type_family(left) == type_family(right);
}

int shared_percent(const std::vector<std::string>& left, const std::vector<std::string>& right) {
    const auto shared = std::ranges::count_if(left, [&right](const std::string& item) {
        return std::ranges::contains(right, item);
    });
    return shared == 0 ? 0
                       : static_cast<int>(200 * shared / (std::ssize(left) + std::ssize(right)));
}

}  // namespace tapline::draft
