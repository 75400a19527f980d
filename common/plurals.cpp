#include "common/plurals.hpp"

#include "common/strings.hpp"

namespace tapline {

namespace {

std::size_t form_of(std::string digits, std::size_t forms) {
    std::erase_if(digits, [](char c) { return c < '0' || c > '9'; });
    if (forms < 3) {
        return digits == "1" ? 0 : 1;
    }
    const char last = digits.empty() ? '0' : digits.back();
    const bool is_teen = digits.size() > 1 && digits[digits.size() - 2] == '1';
    return is_teen || last == '0' || last > '4' ? 2 : last == '1' ? 0 : 1;
}

}  // namespace

std::string choose_plurals(std::string_view pattern, std::span<const std::string> values) {
    std::string text;
    for (auto at = pattern.find('{'); at != std::string_view::npos; at = pattern.find('{')) {
        const std::size_t end = pattern.find('}', at);
        if (end == std::string_view::npos) {
            break;
        }
        const auto index = static_cast<std::size_t>(pattern[at + 1] - '0');
        if (index < values.size() && pattern[at + 2] == ':') {
            const auto forms = split_at(pattern.substr(at + 3, end - at - 3), '|');
            text.append(pattern.substr(0, at))
                .append(forms.at(form_of(values[index], forms.size())));
        } else {
            text += pattern.substr(0, end + 1);
        }
        pattern.remove_prefix(end + 1);
    }
    return text.append(pattern);
}

}  // namespace tapline
