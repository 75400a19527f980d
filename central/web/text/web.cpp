#include "central/web/text/web.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/pour.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

[[noreturn]] void bad_form(const std::string& why) {
    throw Error(
        ErrorKind::usage, "bad_form", "the request can't be read: " + why, "open the page again"
    );
}

constexpr std::string_view form_blanks = " \t\r\n";

std::string field_text(std::string_view encoded) {
    const auto text = url_decoded(encoded);
    if (!text) {
        bad_form("a % isn't followed by two hexadecimal digits");
    }
    if (!is_valid_utf8(*text) || text->find('\0') != std::string::npos) {
        bad_form("a field isn't UTF-8 text");
    }
    return *text;
}

}  // namespace

std::string_view take_until(std::string_view& text, char separator) {
    const std::string_view part = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return trimmed(part, form_blanks);
}

Fields::Fields(std::string_view encoded) {
    while (!encoded.empty()) {
        std::string_view value = take_until(encoded, '&');
        const std::string name = field_text(take_until(value, '='));
        if (values_.size() == max_fields || !values_.emplace(name, field_text(value)).second) {
            bad_form("it has too many fields, or one of them twice");
        }
    }
}

std::string Fields::text(const std::string& name) const {
    const auto found = values_.find(name);
    return found == values_.end() ? "" : found->second;
}

std::string Fields::trimmed(const std::string& name) const {
    return std::string(tapline::trimmed(text(name), form_blanks));
}

std::optional<std::int64_t> Fields::number(const std::string& name, std::int64_t most) const {
    const std::string digits = trimmed(name);
    return digits.empty() ? std::nullopt : std::optional(whole_number(name, digits, 0, most));
}

std::int64_t whole_number(
    std::string_view name, std::string_view digits, std::int64_t least, std::int64_t most
) {
    const std::int64_t value = try_whole_number(digits).value_or(least - 1);
    if (value < least || value > most) {
        throw Error(
            ErrorKind::usage,
            "bad_number",
            fmt::format("{} isn't a whole number from {} to {}", name, least, most),
            "go back and correct it"
        );
    }
    return value;
}

std::string Fields::query_with(const std::string& name, const std::string& value) const {
    auto values = values_;
    values.erase(name);
    if (!value.empty()) {
        values[name] = value;
    }
    std::string query;
    for (const auto& [key, each] : values) {
        query += (query.empty() ? '?' : '&') + url_encoded(key) + '=' + url_encoded(each);
    }
    return query;
}

std::string cookie_in(std::string_view header, std::string_view name) {
    while (!header.empty()) {
        std::string_view value = take_until(header, ';');
        if (take_until(value, '=') == name) {
            return std::string(value);
        }
    }
    return {};
}

bool is_local_target(std::string_view target) {
    // Browsers read a backslash as a slash, and skip tabs and line breaks.
    return target.starts_with('/') && !target.starts_with("//") &&
           std::ranges::all_of(target, [](char c) { return c > ' ' && c <= '~' && c != '\\'; });
}

bool is_loopback_host(std::string_view host) {
    const std::string_view name = host.ends_with(']') ? host : host.substr(0, host.rfind(':'));
    return name == "localhost" || name == "[::1]" ||
           (name.starts_with("127.") &&
            name.find_first_not_of("0123456789.") == std::string_view::npos);
}

}  // namespace tapline::page
