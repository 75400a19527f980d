#include "common/hex.hpp"

namespace tapline {

namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";

}  // namespace

void append_hex(std::string& text, std::string_view bytes) {
    const std::size_t start = text.size();
    text.resize(start + 2 * bytes.size());
    char* out = text.data() + start;
    for (const char c : bytes) {
        const auto byte = static_cast<unsigned char>(c);
        *out++ = hex_digits[byte >> 4U];
        *out++ = hex_digits[byte & 15U];
    }
}

std::string hex_of(std::string_view bytes) {
    std::string text;
    append_hex(text, bytes);
    return text;
}

std::string uuid_text(const std::array<std::uint8_t, 16>& bytes) {
    std::string text;
    text.reserve(36);
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        if (i == 4 || i == 6 || i == 8 || i == 10) {
            text.push_back('-');
        }
        text.push_back(hex_digits[bytes[i] >> 4U]);
        text.push_back(hex_digits[bytes[i] & 15U]);
    }
    return text;
}

bool is_uuid(std::string_view text) noexcept {
    if (text.size() != 36) {
        return false;
    }
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool dash = i == 8 || i == 13 || i == 18 || i == 23;
        const char c = text[i];
        const bool hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
        if (dash ? c != '-' : !hex) {
            return false;
        }
    }
    return true;
}

}  // namespace tapline
