#include "central/ingest/fleet/devices/opening_hours.hpp"

#include <algorithm>
#include <array>
#include <optional>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

constexpr int days_per_week = 7;
constexpr int minutes_per_day = 24 * 60;
constexpr std::array<std::string_view, days_per_week> weekday_names{
    "mon", "tue", "wed", "thu", "fri", "sat", "sun"};
constexpr std::string_view decimal_digits = "0123456789";

[[noreturn]] void throw_bad_hours(std::string_view part, std::string_view problem) {
    throw Error(
        ErrorKind::usage,
        "bad_opening_hours",
        fmt::format("opening hours: '{}' {}", printable(std::string(trimmed(part)), 80), problem),
        "write them like 'mon-thu 17:00-01:00; fri,sat 12:00-14:00,17:00-04:00' or "
        "'daily 10:00-22:00'"
    );
}

int parse_weekday(std::string_view text) {
    const auto* name = std::find(weekday_names.begin(), weekday_names.end(), trimmed(text));
    if (name == weekday_names.end()) {
        throw_bad_hours(text, "isn't one of " + joined(weekday_names));
    }
    return static_cast<int>(name - weekday_names.begin());
}

/// A range may pass the end of the week, as in "fri-mon".
std::vector<int> parse_weekdays(std::string_view text) {
    std::vector<int> days;
    for (const std::string& range : split_at(trimmed(text) == "daily" ? "mon-sun" : text, ',')) {
        const auto dash = range.find('-');
        const int first = parse_weekday(range.substr(0, dash));
        const int last = dash == std::string::npos ? first : parse_weekday(range.substr(dash + 1));
        for (int day = first; day != last; day = (day + 1) % days_per_week) {
            days.push_back(day);
        }
        days.push_back(last);
    }
    return days;
}

std::optional<int> read_minute_of_day(std::string_view text) {
    const auto parts = split_at(trimmed(text), ':');
    if (parts.size() == 2 && !parts[0].empty() && parts[0].size() <= 2 && parts[1].size() == 2 &&
        trimmed(parts[0] + parts[1], decimal_digits).empty()) {
        const int minute = std::stoi(parts[1]);
        const int minute_of_day = std::stoi(parts[0]) * 60 + minute;
        if (minute < 60 && minute_of_day <= minutes_per_day) {
            return minute_of_day;
        }
    }
    return std::nullopt;
}

int parse_minute_of_day(std::string_view text) {
    if (const auto minute = read_minute_of_day(text)) {
        return *minute;
    }
    throw_bad_hours(text, "isn't a time from 00:00 to 24:00");
}

OpeningPeriod parse_opening_period(int day, std::string_view text) {
    const auto times = split_at(text, '-');
    if (times.size() != 2) {
        throw_bad_hours(text, "isn't an opening and a closing time");
    }
    const int opens = parse_minute_of_day(times[0]);
    const int closes = parse_minute_of_day(times[1]);
    if (opens == minutes_per_day) {
        throw_bad_hours(text, "must be written as 00:00 of the next day");
    }
    const int closing_day = closes > opens ? day : day + 1;
    return {day * minutes_per_day + opens, closing_day * minutes_per_day + closes};
}

void add_opening_rule(std::string_view rule, OpeningHours& hours) {
    const auto times_at = rule.find_first_of(decimal_digits);
    if (times_at == 0 || times_at == std::string_view::npos) {
        throw_bad_hours(rule, "needs days and then times");
    }
    for (const int day : parse_weekdays(rule.substr(0, times_at))) {
        for (const std::string& times : split_at(rule.substr(times_at), ',')) {
            if (hours.size() == max_opening_periods) {
                throw_bad_hours(
                    rule, fmt::format("exceeds {} periods a week", max_opening_periods)
                );
            }
            hours.push_back(parse_opening_period(day, times));
        }
    }
}

std::string format_opening_period(const OpeningPeriod& period) {
    const int opens = period.opens_minute % minutes_per_day;
    // Closing at midnight is written 24:00.
    const int closes = (period.closes_minute - 1) % minutes_per_day + 1;
    return fmt::format("{:02}:{:02}-{:02}:{:02}", opens / 60, opens % 60, closes / 60, closes % 60);
}

}  // namespace

bool stays_open_at(const OpeningHours& hours, int minute_of_day) {
    constexpr int week = days_per_week * minutes_per_day;
    const auto is_open = [&hours](int minute) {
        return std::ranges::any_of(hours, [minute](const OpeningPeriod& period) {
            return (minute + week - period.opens_minute) % week <
                   period.closes_minute - period.opens_minute;
        });
    };
    for (int minute = minute_of_day; minute < week; minute += minutes_per_day) {
        if (is_open(minute - 1) && is_open(minute)) {
            return true;
        }
    }
    return false;
}

int parse_day_start(std::string_view text) {
    if (const auto minute = read_minute_of_day(text)) {
        return *minute % minutes_per_day;
    }
    throw Error(
        ErrorKind::usage,
        "bad_day_start",
        fmt::format("'{}' isn't a time of day", printable(std::string(text), 40)),
        "write it like 05:00, or none to follow the opening hours"
    );
}

OpeningHours parse_opening_hours(std::string_view text) {
    const std::string rules = lower_case(trimmed(text, " ;"));
    OpeningHours hours;
    if (rules == "closed") {
        return hours;
    }
    for (const std::string& rule : split_at(rules, ';')) {
        add_opening_rule(trimmed(rule), hours);
    }
    std::ranges::sort(hours, {}, &OpeningPeriod::opens_minute);
    int previous_close = hours.back().closes_minute - days_per_week * minutes_per_day;
    for (const OpeningPeriod& period : hours) {
        if (period.opens_minute < previous_close) {
            throw_bad_hours(format_opening_hours({period}), "overlaps another period");
        }
        previous_close = period.closes_minute;
    }
    return hours;
}

std::string format_opening_hours(const OpeningHours& hours) {
    std::array<std::vector<std::string>, days_per_week> times;
    for (const OpeningPeriod& period : hours) {
        const auto day = static_cast<std::size_t>(period.opens_minute / minutes_per_day);
        times[day % times.size()].push_back(format_opening_period(period));
    }
    std::vector<std::string> rules;
    std::size_t first = 0;
    for (std::size_t day = 0; day < times.size(); ++day) {
        if (day + 1 < times.size() && times[day + 1] == times[day]) {
            continue;
        }
        if (!times[day].empty()) {
            const std::string from = first == day ? "" : fmt::format("{}-", weekday_names[first]);
            rules.push_back(
                fmt::format("{}{} {}", from, weekday_names[day], joined(times[day], ","))
            );
        }
        first = day + 1;
    }
    return rules.empty() ? "closed" : joined(rules, "; ");
}

}  // namespace tapline::fleet
