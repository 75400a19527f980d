// Parses decimal integers strictly.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

namespace tapline {

/// Returns nullopt unless the whole text is a number that fits the type.
template <typename Integer = std::int64_t>
[[nodiscard]] std::optional<Integer> parse_integer(std::string_view text) noexcept {
    Integer value = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value);
    return error == std::errc{} && stop == end ? std::optional(value) : std::nullopt;
}

}  // namespace tapline
