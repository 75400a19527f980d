#include "common/strings.hpp"

#include <clocale>
#include <cwctype>
#include <span>

#include <arpa/inet.h>
#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline {

std::string_view trimmed(std::string_view text, std::string_view blanks) noexcept {
    text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
    return text.substr(0, text.find_last_not_of(blanks) + 1);
}

bool take_prefix(std::string_view& text, std::string_view prefix) noexcept {
    const bool found = text.starts_with(prefix);
    text.remove_prefix(found ? prefix.size() : 0);
    return found;
}

std::string lower_case(std::string_view text) {
    std::string result(text);
    for (char& c : result) {
        c = static_cast<char>(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
    }
    return result;
}

std::string upper_case(std::string_view text) {
    std::string result(text);
    for (char& c : result) {
        c = static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
    }
    return result;
}

std::size_t utf8_offset(std::string_view text, std::int64_t character) noexcept {
    std::size_t offset = 0;
    while (character > 1 && offset < text.size()) {
        ++offset;
        character -= offset < text.size() && continues_character(text[offset]) ? 0 : 1;
    }
    return offset;
}

std::string utf8_prefix(std::string_view text, std::size_t max_bytes) {
    std::size_t end = std::min(max_bytes, text.size());
    while (end > 0 && end < text.size() && continues_character(text[end])) {
        --end;
    }
    return std::string(text.substr(0, end));
}

std::string quote_sql(std::string_view text, char mark) {
    std::string result(1, mark);
    for (const char c : text) {
        result.append(c == mark ? 2 : 1, c);
    }
    return result + mark;
}

std::vector<std::string> split_at(std::string_view text, char separator) {
    std::vector<std::string> parts;
    for (auto at = text.find(separator); at != std::string_view::npos; at = text.find(separator)) {
        parts.emplace_back(text.substr(0, at));
        text.remove_prefix(at + 1);
    }
    parts.emplace_back(text);
    return parts;
}

std::string first_few(
    const std::vector<std::string>& parts, std::size_t shown, std::string_view between
) {
    if (parts.size() <= shown) {
        return joined(parts, between);
    }
    return fmt::format(
        "{}{}and {} more",
        joined(std::span(parts).first(shown), between),
        between == ", " ? " " : between,
        parts.size() - shown
    );
}

bool is_ip_address(const std::string& host) noexcept {
    in6_addr bytes{};
    return ::inet_pton(AF_INET, host.c_str(), &bytes) == 1 ||
           ::inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

std::string fold_case(std::string text) {
    static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    for (std::size_t at = 0; at < text.size(); ++at) {
        const auto lead = static_cast<unsigned char>(text[at]);
        const auto next = static_cast<unsigned char>(text[at + 1]);
        if (lead >= 'A' && lead <= 'Z') {
            text[at] = static_cast<char>(lead - 'A' + 'a');
        } else if ((lead & 0xE0U) == 0xC0U && (next & 0xC0U) == 0x80U && unicode != nullptr) {
            const wint_t letter = ::towlower_l((lead & 0x1FU) << 6U | (next & 0x3FU), unicode);
            if (letter >= 0x80 && letter < 0x800) {
                text[at] = static_cast<char>(0xC0U | letter >> 6U);
                text[++at] = static_cast<char>(0x80U | (letter & 0x3FU));
            }
        }
    }
    return text;
}

std::vector<std::string> folded_words(std::string text) {
    auto words = split_at(fold_case(std::move(text)), ' ');
    std::erase(words, "");
    return words;
}

std::string known_spelling(std::string_view name, const std::vector<std::string>& known) {
    std::string typed(trimmed(name, " "));
    std::vector<std::string> matches = known;
    std::erase_if(matches, [&](const auto& each) {
        return folded_words(each) != folded_words(typed);
    });
    if (matches.empty() || std::ranges::contains(matches, typed)) {
        return typed;
    }
    if (matches.size() > 1) {
        throw Error(
            ErrorKind::usage,
            "ambiguous",
            "the name may mean " + joined(matches, " or "),
            "write it in the same case as one of them"
        );
    }
    return matches.front();
}

}  // namespace tapline
