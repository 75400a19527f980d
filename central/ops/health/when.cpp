#include "central/ops/health/when.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>

#include <fmt/format.h>

namespace tapline::health {

std::string When::local() const {
    const std::chrono::sys_seconds time{std::chrono::seconds(utc_s + offset_s)};
    const auto midnight = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date(midnight);
    const auto minutes = (time - midnight).count() / 60;
    return fmt::format(
        "{:04}-{:02}-{:02} {:02}:{:02}",
        static_cast<int>(date.year()),
        static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()),
        minutes / 60,
        minutes % 60
    );
}

std::string When::iso_utc() const {
    const When utc{utc_s};
    return fmt::format("{}T{}:{:02}Z", utc.day(), utc.clock(), utc_s % 60);
}

When when_of(std::string_view text) {
    constexpr std::size_t after_seconds = 19;
    if (text.size() <= after_seconds || text[4] != '-') {
        return {};
    }
    const auto number_at = [text](std::size_t at) {
        int value = 0;
        std::from_chars(text.data() + std::min(at, text.size()), text.data() + text.size(), value);
        return value;
    };
    When when;
    if (const auto sign = text.find_first_of("+-", after_seconds); sign != std::string_view::npos) {
        when.offset_s = (text[sign] == '-' ? -1 : 1) *
                        (number_at(sign + 1) * hour_s + number_at(sign + 4) * 60);
    }
    const std::chrono::sys_days date =
        std::chrono::year(number_at(0)) / number_at(5) / number_at(8);
    when.utc_s = date.time_since_epoch().count() * day_s + number_at(11) * hour_s +
                 number_at(14) * 60 + number_at(17) - when.offset_s;
    return when;
}

}  // namespace tapline::health
