#include "central/db/pg/array.hpp"

#include <array>
#include <charconv>
#include <chrono>
#include <cstring>

#include <strings.h>

#include <pqxx/strconv>

#include "central/db/pg/errors.hpp"
#include "common/error.hpp"

namespace tapline::pg {

/// An element that libpqxx may copy as it is. It quotes a string byte by byte, which would slow
/// settling: each pour makes dozens of elements, and hardly any needs quotes.
struct UnquotedElement {
    std::string_view text;
};

}  // namespace tapline::pg

namespace pqxx {

template <>
inline constexpr bool is_unquoted_safe<tapline::pg::UnquotedElement> = true;

template <>
struct nullness<tapline::pg::UnquotedElement> : no_null<tapline::pg::UnquotedElement> {};

template <>
struct string_traits<tapline::pg::UnquotedElement> {
    static std::size_t size_buffer(tapline::pg::UnquotedElement element) noexcept {
        return element.text.size() + 1;
    }

    static char* into_buf(char* begin, char* end, tapline::pg::UnquotedElement element) {
        return string_traits<std::string_view>::into_buf(begin, end, element.text);
    }
};

}  // namespace pqxx

namespace tapline::pg {

namespace {

constexpr std::int64_t us_per_day = 86'400'000'000;
constexpr std::int64_t first_timestamp_us = -62'135'596'800'000'000;  // 0001-01-01 00:00 UTC
constexpr std::int64_t last_timestamp_us = 253'402'300'799'999'999;   // 9999-12-31 23:59:59.999999

/// See https://www.postgresql.org/docs/15/arrays.html#ARRAYS-IO.
bool needs_quotes(pqxx::zview text) noexcept {
    return text.empty() || text.front() == ' ' || text.back() == ' ' ||
           std::strcspn(text.c_str(), "\"\\{},;\t\n\r\v\f") != text.size() ||
           (text.size() == 4 && ::strcasecmp(text.c_str(), "null") == 0);
}

/// Splits an ArrayBuilder's buffer. `convert` makes an Element of each text.
template <typename Element, typename Convert>
std::vector<Element> split_elements(
    const char* values, const std::vector<std::size_t>& lengths, Element null, Convert convert
) {
    std::vector<Element> elements(lengths.size(), null);
    for (std::size_t i = 0; i < lengths.size(); ++i) {
        if (lengths[i] != std::string::npos) {
            elements[i] = convert(pqxx::zview(values, lengths[i]));
            values += lengths[i] + 1;
        }
    }
    return elements;
}

}  // namespace

void ArrayBuilder::null() {
    TAPLINE_CHECK(literal_.empty());
    lengths_.push_back(std::string::npos);
}

void ArrayBuilder::plain(std::string_view value) {
    TAPLINE_CHECK(literal_.empty());
    lengths_.push_back(value.size());
    values_.append(value).push_back('\0');
}

void ArrayBuilder::text(std::string_view value) {
    require_no_nul(value);
    plain(value);
}

void ArrayBuilder::text(const std::optional<std::string>& value) {
    if (value) {
        text(std::string_view(*value));
    } else {
        null();
    }
}

void ArrayBuilder::integer(std::int64_t value) {
    std::array<char, 20> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
    plain({digits.data(), end});
}

void ArrayBuilder::integer(const std::optional<std::int64_t>& value) {
    if (value) {
        integer(*value);
    } else {
        null();
    }
}

void ArrayBuilder::boolean(bool value) {
    plain(value ? "t" : "f");
}

void ArrayBuilder::real(double value) {
    std::array<char, 32> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
    plain({digits.data(), end});
}

void ArrayBuilder::bytes(std::string_view value) {
    plain(pqxx::to_string(pqxx::binary_cast(value)));
}

void ArrayBuilder::timestamp_us(std::int64_t value) {
    TAPLINE_CHECK(value >= first_timestamp_us && value <= last_timestamp_us);
    const auto days = std::chrono::floor<std::chrono::days>(
        std::chrono::sys_time<std::chrono::microseconds>(std::chrono::microseconds(value))
    );
    const std::chrono::year_month_day date(days);
    const std::int64_t in_day = value - days.time_since_epoch().count() * us_per_day;
    // Settling waits while the four times of each pour are written, so this does without fmt.
    std::size_t at = values_.size();
    plain("0000-00-00 00:00:00.000000+00");
    const auto put = [&](std::int64_t number, std::size_t width) {
        for (std::size_t digit = width; digit > 0; --digit, number /= 10) {
            values_[at + digit - 1] = static_cast<char>('0' + number % 10);
        }
        at += width + 1;
    };
    put(static_cast<int>(date.year()), 4);
    put(static_cast<unsigned>(date.month()), 2);
    put(static_cast<unsigned>(date.day()), 2);
    put(in_day / 3'600'000'000, 2);
    put(in_day / 60'000'000 % 60, 2);
    put(in_day / 1'000'000 % 60, 2);
    put(in_day % 1'000'000, 6);
}

void ArrayBuilder::timestamp_us(const std::optional<std::int64_t>& value) {
    if (value) {
        timestamp_us(*value);
    } else {
        null();
    }
}

const std::string& ArrayBuilder::literal() {
    if (!literal_.empty()) {
        return literal_;
    }
    bool quote = false;
    const auto inspect = [&](pqxx::zview text) {
        quote = quote || needs_quotes(text);
        return UnquotedElement{text};
    };
    // NULL is spelled out, because libpqxx 7.10.0 reserves a byte too few for an unquoted null.
    const auto unquoted =
        split_elements(values_.c_str(), lengths_, UnquotedElement{"NULL"}, inspect);
    if (quote) {
        const auto c_str = [](pqxx::zview text) { return text.c_str(); };
        pqxx::into_string(
            split_elements<const char*>(values_.c_str(), lengths_, nullptr, c_str), literal_
        );
    } else {
        pqxx::into_string(unquoted, literal_);
    }
    return literal_;
}

void ArrayBuilder::clear() {
    values_.clear();
    lengths_.clear();
    literal_.clear();
}

}  // namespace tapline::pg
