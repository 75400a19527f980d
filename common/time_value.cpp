#include "common/time_value.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <string>
#include <string_view>

#include "common/strings.hpp"

namespace tapline {

namespace {

constexpr std::size_t date_bytes = 10;
constexpr double year_2000_us = 946'684'800e6;
constexpr double year_2100_us = 4'102'444'800e6;
constexpr double julian_day_of_1970 = 2'440'587.5;

std::optional<std::int64_t> numeric_time_us(double number) {
    // SQLite computes Julian days to the millisecond.
    const double julian_us = std::round((number - julian_day_of_1970) * 86'400e3) * 1e3;
    for (const double time_us : {julian_us, number * 1e6, number * 1e3, number, number / 1e3}) {
        if (time_us >= year_2000_us && time_us < year_2100_us) {
            return std::llround(time_us);
        }
    }
    return std::nullopt;
}

/// Returns "Z" or "+01:00", or "" for an unknown zone. Go and Java add the zone's name to the
/// offset.
std::string iso_offset(std::string_view zone) {
    if (zone.empty() || zone == "z" || zone == "UTC" || zone == "GMT") {
        return "Z";
    }
    std::string offset(zone.substr(0, zone.find_first_of(" [")));
    if (!offset.starts_with('+') && !offset.starts_with('-')) {
        return offset == "Z" ? offset : "";
    }
    std::erase(offset, ':');
    return offset.size() == 5 ? offset.insert(3, ":") : offset + ":00";
}

std::optional<std::int64_t> text_time_us(std::string_view text) {
    if (text.size() <= date_bytes) {
        return parse_timestamp_us(std::string(text) + "T00:00:00Z");
    }
    const std::string_view rest = text.substr(date_bytes + 1);
    const std::size_t end = std::min(rest.find_first_not_of("0123456789:."), rest.size());
    const std::string offset = iso_offset(trimmed(rest.substr(end)));
    if (offset.empty() || (text[date_bytes] != 'T' && text[date_bytes] != ' ')) {
        return std::nullopt;
    }
    const char* seconds = end == std::string_view("18:03").size() ? ":00" : "";
    return parse_timestamp_us(
        std::string(text.substr(0, date_bytes)) + "T" + std::string(rest.substr(0, end)) + seconds +
        offset
    );
}

}  // namespace

std::optional<double> read_number(const Value& value) {
    double number = NAN;
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
        number = static_cast<double>(*integer);
    } else if (const auto* real = std::get_if<double>(&value)) {
        number = *real;
    } else if (const auto* text = std::get_if<Text>(&value)) {
        std::string_view digits = trimmed(text->bytes);
        if (!digits.starts_with("+-")) {
            take_prefix(digits, "+");
        }
        const char* end = digits.data() + digits.size();
        if (std::from_chars(digits.data(), end, number).ptr != end) {
            return std::nullopt;
        }
    }
    return std::isfinite(number) ? std::optional(number) : std::nullopt;
}

std::optional<std::int64_t> read_time_us(const Value& value) {
    if (const auto number = read_number(value)) {
        return numeric_time_us(*number);
    }
    const auto* text = std::get_if<Text>(&value);
    return text == nullptr ? std::nullopt : text_time_us(trimmed(text->bytes));
}

bool lacks_offset(const Value& value) {
    const auto* text = std::get_if<Text>(&value);
    if (text == nullptr || read_number(value)) {
        return false;
    }
    const std::string_view time = trimmed(text->bytes);
    return time.find_first_not_of("0123456789:.", date_bytes + 1) == std::string_view::npos;
}

}  // namespace tapline
