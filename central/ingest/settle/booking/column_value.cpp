#include "central/ingest/settle/booking/column_value.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <variant>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/time_value.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::settle {

namespace {

/// Unlike the wire, jsonb holds every integer exactly, so integers stay numbers.
std::string lossless_json(const Value& value) {
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
        return std::to_string(*integer);
    }
    std::string json;
    wire::append_value(json, value);
    return json;
}

std::optional<std::string> plain_json(const Value& value) {
    const auto* text = std::get_if<Text>(&value);
    const bool is_plain =
        text == nullptr ? read_number(value).has_value()
                        : is_valid_utf8(text->bytes) && text->bytes.find('\0') == std::string::npos;
    return is_plain ? std::optional(lossless_json(value)) : std::nullopt;
}

std::optional<std::string> integer_json(const Value& value, std::int64_t highest) {
    constexpr double largest_exact_real = 9'007'199'254'740'992.0;
    std::optional<std::int64_t> integer;
    if (const auto* given = std::get_if<std::int64_t>(&value)) {
        integer = *given;
    } else if (const auto* text = std::get_if<Text>(&value)) {
        integer = parse_integer(trimmed(text->bytes));
    }
    const auto number = read_number(value);
    if (!integer && number && std::trunc(*number) == *number &&
        std::abs(*number) <= largest_exact_real) {
        integer = static_cast<std::int64_t>(*number);
    }
    const bool fits = integer && *integer <= highest && *integer >= -highest - 1;
    return fits ? std::optional(std::to_string(*integer)) : std::nullopt;
}

std::optional<std::string> boolean_json(const Value& value) {
    constexpr std::string_view yes[] = {"true", "t", "yes", "y", "on"};
    constexpr std::string_view no[] = {"false", "f", "no", "n", "off"};
    const auto* text = std::get_if<Text>(&value);
    const std::string word = text == nullptr ? "" : lower_case(trimmed(text->bytes));
    const auto number = read_number(value);
    if (number == 1.0 || std::ranges::contains(yes, word)) {
        return "true";
    }
    return number == 0.0 || std::ranges::contains(no, word) ? std::optional<std::string>("false")
                                                            : std::nullopt;
}

std::optional<std::string> time_json(const Value& value) {
    if (const auto time_us = read_time_us(value)) {
        const std::chrono::microseconds time(*time_us);
        const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
        const std::string whole = format_utc(UtcTime(seconds));
        return fmt::format(
            "\"{}.{:06}Z\"", whole.substr(0, whole.find_first_of(".Z")), (time - seconds).count()
        );
    }
    // PostgreSQL reads the dates of HTTP and mail. It would also read "now", and guess at
    // "01/02/03".
    const auto* text = std::get_if<Text>(&value);
    return text != nullptr && text->bytes.find(", ") == 3 &&
                   (text->bytes.ends_with(" GMT") ||
                    text->bytes.find_last_of("+-") == text->bytes.size() - 5)
               ? plain_json(value)
               : std::nullopt;
}

std::string object_json(const ValuesByName& values, bool lossless) {
    std::string json = "{";
    for (const auto& [name, value] : values) {
        json += json.size() > 1 ? "," : "";
        wire::append_quoted(json, name);
        json += ':' + (lossless ? lossless_json(*value) : plain_json(*value).value_or("null"));
    }
    return json + '}';
}

}  // namespace

std::optional<std::string> convert_value(const Value& value, bar::ColumnType::Kind kind) {
    using Kind = bar::ColumnType::Kind;
    switch (kind) {
        case Kind::boolean:
            return boolean_json(value);
        case Kind::smallint:
            return integer_json(value, INT16_MAX);
        case Kind::integer:
            return integer_json(value, INT32_MAX);
        case Kind::bigint:
            return integer_json(value, INT64_MAX);
        case Kind::number:
            return read_number(value) ? plain_json(value) : std::nullopt;
        case Kind::time:
            return time_json(value);
        case Kind::other:
            break;
    }
    return plain_json(value);
}

void collect_values(ValuesByName& values, const std::vector<Column>& columns) {
    for (const Column& column : columns) {
        values.emplace(column.name, &column.value);
    }
}

std::string stored_values_json(const ValuesByName& values) {
    return object_json(values, true);
}

std::vector<Column> parse_stored_values(std::string_view json) {
    std::vector<Column> values;
    const nlohmann::json object = parse_json(json);
    for (const auto& [name, value] : object.items()) {
        if (value.is_string()) {
            values.push_back({name, Text{value.get<std::string>()}});
        } else if (value.is_number_float() || (value.is_number_unsigned() && value > INT64_MAX)) {
            values.push_back({name, value.get<double>()});
        } else if (value.is_number()) {
            values.push_back({name, value.get<std::int64_t>()});
        } else {
            values.push_back({name, Blob{}});  // No rule can read an encoded value.
        }
    }
    return values;
}

std::string added_values_for_rules(const std::vector<Column>& columns) {
    ValuesByName values;
    collect_values(values, columns);
    return object_json(values, false);
}

}  // namespace tapline::settle
