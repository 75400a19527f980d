// Small operations on text and on lists of it. Letters are those of ASCII, whatever the locale.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace tapline {

/// The result points into `text`.
[[nodiscard]] std::string_view trimmed(
    std::string_view text, std::string_view blanks = " \t\r\n\f\v"
) noexcept;

/// Removes the prefix from the text and returns true, if the text starts with it.
bool take_prefix(std::string_view& text, std::string_view prefix) noexcept;

[[nodiscard]] std::string lower_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);

/// Lowers the letters that take one or two bytes in UTF-8, such as Latin, Greek and Cyrillic ones.
[[nodiscard]] std::string fold_case(std::string text);
[[nodiscard]] std::vector<std::string> folded_words(std::string text);

/// Returns the known name that differs only in case, unless this one is known itself. Throws
/// Error{usage, "ambiguous"} if several do.
[[nodiscard]] std::string known_spelling(
    std::string_view name, const std::vector<std::string>& known
);

/// Whether the byte belongs to a UTF-8 character and isn't its first.
[[nodiscard]] constexpr bool continues_character(char byte) noexcept {
    return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U;
}

/// Returns the offset of a UTF-8 character, counted from 1, or the size if the text ends before it.
[[nodiscard]] std::size_t utf8_offset(std::string_view text, std::int64_t character) noexcept;

/// Returns the longest beginning of at most `max_bytes` that doesn't end inside a UTF-8 character.
[[nodiscard]] std::string utf8_prefix(std::string_view text, std::size_t max_bytes);

/// Quotes as SQL does: a mark inside the text is doubled.
[[nodiscard]] std::string quote_sql(std::string_view text, char mark);

/// Keeps empty parts, so there is always one part more than there are separators.
[[nodiscard]] std::vector<std::string> split_at(std::string_view text, char separator);

/// Joins texts or whole numbers. Use it instead of fmt::join(), which is slow to compile.
template <typename List = std::vector<std::string>>
[[nodiscard]] std::string joined(const List& parts, std::string_view between = ", ") {
    std::string text;
    std::string_view before;
    for (const auto& part : parts) {
        text += before;
        before = between;
        using Part = std::remove_cvref_t<decltype(part)>;
        if constexpr (std::is_integral_v<Part> && sizeof(Part) > sizeof(char)) {
            text += std::to_string(part);
        } else {
            text += std::string_view(part);
        }
    }
    return text;
}

/// "a, b and 3 more". A list with semicolons ends as "a; b; and 3 more".
[[nodiscard]] std::string first_few(
    const std::vector<std::string>& parts, std::size_t shown, std::string_view between = ", "
);

/// Whether a host is given as an IPv4 or IPv6 address instead of a name.
[[nodiscard]] bool is_ip_address(const std::string& host) noexcept;

}  // namespace tapline
