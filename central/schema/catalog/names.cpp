#include "central/schema/catalog/names.hpp"

#include <algorithm>

#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

bool is_plain(std::string_view name) noexcept {
    const auto letter = [](char c) { return (c >= 'a' && c <= 'z') || c == '_'; };
    return !name.empty() && letter(name.front()) &&
           std::all_of(name.begin(), name.end(), [letter](char c) {
               return letter(c) || (c >= '0' && c <= '9') || c == '$';
           });
}

}  // namespace

std::string quoted(std::string_view name) {
    return is_plain(name) ? std::string(name) : quote_sql(name, '"');
}

std::string qualified(std::string_view schema, std::string_view name) {
    if (schema.empty() || schema == "public") {
        return quoted(name);
    }
    return quoted(schema) + "." + quoted(name);
}

std::string take_identifier(std::string_view& text, std::string_view ends) {
    std::string name;
    if (!text.starts_with('"')) {
        const std::size_t end = text.find_first_of(ends);
        name = text.substr(0, end);
        text.remove_prefix(std::min(end, text.size()));
        return name;
    }
    text.remove_prefix(1);
    while (!text.empty()) {
        const char c = text.front();
        text.remove_prefix(1);
        if (c == '"' && !take_prefix(text, "\"")) {
            break;
        }
        name += c;
    }
    return name;
}

std::string without_public(std::string_view types) {
    std::string text;
    while (!types.empty()) {
        const bool starts_a_name = text.empty() || text.back() == ' ' || text.back() == '(';
        if (starts_a_name) {
            take_prefix(types, "public.");
        }
        if (!types.empty()) {
            text += types.front();
            types.remove_prefix(1);
        }
    }
    return text;
}

}  // namespace tapline::catalog
