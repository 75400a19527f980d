#include "central/ingest/pours/input.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/store.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/pour.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

// $1 a date or NULL for today, $2 days before it, $3 the ISO weekday to go back to or NULL
constexpr std::string_view day_range_sql = R"sql(
SELECT (extract(epoch FROM d.day::timestamptz) * 1000000)::bigint, (extract(epoch FROM (d.day + 1)::timestamptz) * 1000000)::bigint
FROM (SELECT coalesce($1::date, current_date) - $2::int AS day) s,
    LATERAL (SELECT s.day - coalesce((extract(isodow FROM s.day)::int - $3::int + 7) % 7, 0) AS day) d
)sql";

// The pattern keeps out the rest of what PostgreSQL reads, such as "UTC+1", which is west of UTC.
constexpr std::string_view iso_time_sql = R"sql(
SELECT (extract(epoch FROM $1::text::timestamptz) * 1000000)::bigint
WHERE $1::text ~* '^\d{4}-\d\d-\d\d[ T]\d\d?:\d\d(:\d\d(\.\d+)?)? ?(Z|[+-]\d\d(:?\d\d)?)?$'
)sql";

constexpr std::array<std::string_view, 7> weekday_names{
    "monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"};

bool is_digits(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

bool is_iso_date(std::string_view text) {
    const auto parts = split_at(text, '-');
    if (parts.size() != 3 || parts[0].size() != 4 || parts[1].size() > 2 || parts[2].size() > 2 ||
        parts[0] == "0000" || !std::ranges::all_of(parts, is_digits)) {
        return false;
    }
    return (std::chrono::year(std::stoi(parts[0])) / std::stoi(parts[1]) / std::stoi(parts[2]))
        .ok();
}

/// Such as 03/02/2026 and 30.12.26, which PostgreSQL would read as a day of 2030.
bool is_ambiguous_date(std::string_view text) {
    const std::string date = split_at(with_iso_date(text), ' ').front();
    const auto mark = date.find_first_of("./-");
    return mark < 4 && std::ranges::count(date, date[mark]) == 2 &&
           is_digits(date.substr(mark + 1, 1));
}

[[noreturn]] void throw_bad_day(std::string_view text) {
    throw Error(
        ErrorKind::usage,
        "bad_day",
        fmt::format(
            "'{}' {}",
            printable(std::string(text), 40),
            is_ambiguous_date(text) ? "is ambiguous: the order of day, month and year isn't clear"
                                    : "isn't a valid day"
        ),
        "write it as 2026-11-20, 20.11.2026, today, yesterday or 'last friday'"
    );
}

}  // namespace

DayName parse_day_name(std::string_view text) {
    const std::string lower = lower_case(with_iso_date(text));
    std::string_view word = lower;
    const int days_back = take_prefix(word, "last ") || lower == "yesterday" ? 1 : 0;
    const auto* const name = std::ranges::find(weekday_names, trimmed(word));
    std::optional<int> weekday;
    std::optional<std::string> date;
    if (name != weekday_names.end()) {
        weekday = static_cast<int>(name - weekday_names.begin()) + 1;
    } else if (is_iso_date(lower)) {
        date = lower;
    } else if (lower != "today" && lower != "yesterday") {
        throw_bad_day(text);
    }
    return {date, days_back, weekday};
}

TimeRange parse_day(pg::Session& session, std::string_view text) {
    const DayName day = parse_day_name(text);
    const pg::Result range = session.query(day_range_sql, day.date, day.days_back, day.weekday);
    return pg::decode<TimeRange>(range[0]);
}

std::string with_calendar_date(pg::Session& session, std::string_view text) {
    if (is_ambiguous_date(text)) {
        throw_bad_day(text);
    }
    std::string typed = with_iso_date(text);
    const std::string name = typed.substr(0, typed.find_first_of("0123456789"));
    // PostgreSQL ignores a weekday before a date.
    const bool has_date = name != typed && typed.find(':') > name.size() + 2;
    if (has_date || !lower_case(trimmed(name)).ends_with("day")) {
        return typed;
    }
    const std::int64_t start_s = parse_day(session, name).from_us / 1'000'000;
    const pg::Result date =
        session.query("SELECT to_char(to_timestamp($1::bigint), 'YYYY-MM-DD')", start_s);
    return fmt::format(
        "{}{}{}", date[0].text(0), name == typed ? "" : " ", typed.substr(name.size())
    );
}

std::int64_t parse_time_us(pg::Session& session, std::string_view text) {
    if (text.find(':') == std::string_view::npos) {
        return parse_day(session, text).from_us;
    }
    const pg::Result time =
        query_or_empty(session, iso_time_sql, with_calendar_date(session, text));
    if (time.empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_time",
            fmt::format("'{}' isn't a valid time", printable(std::string(text), 40)),
            "write it as '2026-11-20 21:30' or 2026-11-20T21:30:00+01:00"
        );
    }
    return time[0].integer(0);
}

bool is_storable(std::string_view text) {
    return is_valid_utf8(text) && text.find('\0') == std::string_view::npos;
}

}  // namespace tapline::pours
