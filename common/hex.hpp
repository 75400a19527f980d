// Bytes as lower-case hexadecimal text, and UUIDs in their usual form.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace tapline {

/// Appends two digits for each byte.
void append_hex(std::string& text, std::string_view bytes);
[[nodiscard]] std::string hex_of(std::string_view bytes);

[[nodiscard]] std::string uuid_text(const std::array<std::uint8_t, 16>& bytes);
/// Whether the text is 8-4-4-4-12 lower-case hexadecimal digits.
[[nodiscard]] bool is_uuid(std::string_view text) noexcept;

}  // namespace tapline
