#include "agent/own_table/preview.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>

#include <fmt/format.h>

#include "agent/own_table/copier.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/time_value.hpp"

namespace tapline::own_table {

namespace {

constexpr std::size_t oldest_samples = 2;
constexpr std::size_t max_samples = 5;
constexpr std::size_t max_sample_bytes = 40;
constexpr std::string_view zone_advice =
    "Give it as strftime('%s', COLUMN) if it is UTC, and as strftime('%s', COLUMN, 'utc') if it is "
    "local.";

Value value_in(const Row& row, const std::string& column) {
    const auto found = row.values.find(column);
    return found == row.values.end() ? Value() : found->second;
}

std::string time_text(std::int64_t time_us) {
    return time_us == 0 ? "" : format_utc(UtcTime(std::chrono::milliseconds(time_us / 1'000)));
}

}  // namespace

std::int64_t Preview::add(const Row& row) {
    const Value volume = value_in(row, "volume_ml");
    const Value tap = value_in(row, "tap_id");
    const Value time = value_in(row, row.values.contains("start_ts") ? "start_ts" : "end_ts");
    const auto number = read_number(volume);
    const double volume_ml = number.value_or(0);
    const bool is_usable = number && volume_ml >= 0 && volume_ml <= max_volume_ml;
    const std::int64_t counted_ml = is_usable ? std::llround(volume_ml) : 0;
    ++sums_.rows;
    sums_.volume_ml += counted_ml;
    largest_ml_ = std::max(largest_ml_, volume_ml);
    oversized_ += volume_ml > max_volume_ml ? 1 : 0;
    if (number == 0 || volume == Value()) {
        ++empty_;
    } else if (!is_usable || !read_number(tap)) {
        ++unusable_;
        unusable_example_ = printable(text_of(is_usable ? tap : volume), max_sample_bytes);
    }
    if (const std::int64_t time_us = row.print.time_us; time_us != 0) {
        first_us_ = first_us_ == 0 ? time_us : std::min(first_us_, time_us);
        last_us_ = std::max(last_us_, time_us);
        zoneless_ += lacks_offset(time) ? 1 : 0;
    } else {
        ++timeless_;
    }
    auto& samples = sums_.samples;
    if (samples.size() == max_samples) {
        samples.erase(samples.begin() + oldest_samples);
    }
    samples.push_back(
        {*row.key,
         text_of(time),
         text_of(tap),
         number ? fmt::format("{:g}", *number) : text_of(volume),
         text_of(value_in(row, "card_uid"))}
    );
    for (std::string& text : samples.back()) {
        text = utf8_prefix(text, max_sample_bytes);
    }
    return counted_ml;
}

void Preview::check_unit() const {
    const bool is_small = largest_ml_ > 0 && largest_ml_ < smallest_glass_ml;
    if (is_small || oversized_ * 2 > sums_.rows) {
        throw Error(
            ErrorKind::usage,
            "wrong_unit",
            fmt::format(
                "volume_ml doesn't seem to be in millilitres: the largest is {:g}", largest_ml_
            ),
            "Nothing was changed. Convert it in --value: litres need `* 1000`, and US ounces "
            "`* 29.5735`. If the unit is right, pour a glass first."
        );
    }
}

void Preview::fill(ConnectReport& report, const Definition& definition) const {
    report.rows = sums_.rows;
    report.volume_ml = sums_.volume_ml;
    report.samples = sums_.samples;
    report.first_time = time_text(first_us_);
    report.last_time = time_text(last_us_);
    const auto warn = [&report](std::int64_t rows, const std::string& what) {
        if (rows > 0) {
            report.warnings.push_back(counted(rows, "row has ", "rows have ") + what);
        }
    };
    if (definition.condition == Definition().condition) {
        warn(empty_, "no volume. If the program completes its rows later, add --when.");
    }
    warn(
        unusable_,
        fmt::format(
            "a tap or volume such as `{}`, with which a pour waits in quarantine. Convert a "
            "decimal comma with replace(COLUMN, ',', '.').",
            unusable_example_
        )
    );
    const auto& values = definition.values;
    const auto time = values.find(values.contains("start_ts") ? "start_ts" : "end_ts");
    if (time == values.end()) {
        report.warnings.emplace_back(
            "No time is given, so a key that is used again may have to wait for a decision at "
            "central. Give start_ts or end_ts if the table has one."
        );
        return;
    }
    warn(timeless_, "no time that central can read.");
    warn(zoneless_, fmt::format("a time without a zone. {}", zone_advice));
    if (sums_.rows == 0 && !time->second.contains('(')) {
        report.warnings.push_back(fmt::format(
            "No row shows whether {} has a zone. If it is a text without one: {}",
            time->second,
            zone_advice
        ));
    }
}

}  // namespace tapline::own_table
