#include "central/schema/autogenerate/model/name.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::draft {

namespace {

bool has_control(std::string_view text) {
    return std::any_of(text.begin(), text.end(), [](char c) {
        return c == '\\' || (static_cast<unsigned char>(c) < 0x20 && c != '\n' && c != '\t');
    });
}

}  // namespace

std::string literal(std::string_view text) {
    const bool escaped = has_control(text);
    std::string body;
    for (const char c : text) {
        if (escaped && static_cast<unsigned char>(c) < 0x20 && c != '\n') {
            body += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
        } else {
            body.append(c == '\\' ? 2 : 1, c);
        }
    }
    return (escaped ? "E" : "") + quote_sql(body, '\'');
}

std::string body_literal(std::string_view text) {
    if (text.find('\r') != std::string_view::npos) {
        return literal(text);
    }
    // The first closing tag must be the one that we write.
    std::string tag = "$$";
    for (int i = 1; (std::string(text) + tag).find(tag) != text.size(); ++i) {
        tag = i == 1 ? std::string("$body$") : fmt::format("$body{}$", i);
    }
    return tag + std::string(text) + tag;
}

}  // namespace tapline::draft
