#include "agent/own_table/verdict.hpp"

#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <vector>

#include <fmt/format.h>

#include "common/hex.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"
#include "common/time_value.hpp"

namespace tapline::own_table {

namespace {

constexpr std::int64_t second_us = 1'000'000;
constexpr std::int64_t zone_step_us = 900 * second_us;
constexpr std::int64_t day_us = 86'400 * second_us;

/// Whether the two may be the same local time, read in two time zones.
bool is_zone_apart(std::int64_t one_us, std::int64_t other_us) {
    const std::int64_t apart_us = std::abs(one_us - other_us);
    return one_us != 0 && other_us != 0 && apart_us <= day_us &&
           (apart_us + second_us) % zone_step_us < 2 * second_us;
}

bool has_same_time(const Fingerprint& row, const Fingerprint& old) {
    return (row.stored_time != 0 && row.stored_time == old.stored_time) ||
           is_same_moment(row.time_us, old.time_us);
}

/// Whether a key's other time can't be a correction or a conversion of the record's.
bool is_later_pour(const RowFacts& row, const Record& old) {
    const Fingerprint& now = row.print;
    if (row.is_restless || (now.time_us == 0) != (old.print.time_us == 0)) {
        return false;
    }
    const bool is_newest = now.time_us > row.newest_us && !row.is_rewritten;
    return now.pour != old.print.pour ||
           (!is_zone_apart(now.time_us, old.print.time_us) && (old.is_gone || is_newest));
}

}  // namespace

bool is_same_pour(const Fingerprint& row, const Fingerprint& old) {
    if (row.stored != 0 && row.stored == old.stored) {
        return true;
    }
    // The record of an older release has no stored values, and its time depends on the zone.
    const bool times_agree = has_same_time(row, old) || (!row.has_time() && !old.has_time()) ||
                             (old.stored == 0 && (is_zone_apart(row.time_us, old.time_us) ||
                                                  row.time_us == old.time_us));
    return times_agree && row.pour == old.pour && (old.rest == 0 || row.rest == old.rest);
}

Verdict decide(const RowFacts& row) {
    const Fingerprint& print = row.print;
    for (const auto& record : {row.match, row.latest}) {
        if (record && is_same_pour(print, record->print)) {
            // Without a time, nothing tells a restored row from a new pour that has got its key.
            const bool is_known = print.has_time() || !record->is_gone || row.came_with_others;
            return {is_known ? Fate::known : Fate::repeated, record};
        }
    }
    if (row.twin) {
        // Many pours have the same date.
        const bool has_moved = !row.is_twin_present && print.time_us % day_us != 0;
        return {has_moved ? Fate::known : Fate::repeated, row.twin};
    }
    if (row.match) {
        return {Fate::changed, row.match};
    }
    // A restore has brought back a row that was pruned before the table was connected.
    if (print.time_us != 0 && print.time_us < row.oldest_us) {
        return {Fate::repeated, Record()};
    }
    if (!row.latest) {
        return {};
    }
    const Record& old = *row.latest;
    const bool is_new = print.has_time() && old.print.has_time()
                            ? !has_same_time(print, old.print) && is_later_pour(row, old)
                            : old.is_gone;
    return {is_new ? Fate::fresh : Fate::changed, old};
}

bool is_same_moment(std::int64_t one_us, std::int64_t other_us) {
    const bool is_cut = one_us % second_us == 0 || other_us % second_us == 0;
    return one_us != 0 && other_us != 0 &&
           std::abs(one_us - other_us) < (is_cut ? second_us : second_us / 1'000);
}

std::string text_of(const Value& value) {
    if (const auto* integer = std::get_if<std::int64_t>(&value)) {
        return std::to_string(*integer);
    }
    if (const auto* real = std::get_if<double>(&value)) {
        return fmt::format("{}", *real);
    }
    if (const auto* blob = std::get_if<Blob>(&value)) {
        return upper_case(hex_of(blob->bytes));
    }
    const auto* text = std::get_if<Text>(&value);
    return text == nullptr ? "" : text->bytes;
}

std::int64_t hash_of(std::span<const Value> values) {
    std::string bytes;
    for (const Value& value : values) {
        const std::string text = text_of(value);
        bytes += fmt::format("{}:{}", text.size(), text);
    }
    return std::bit_cast<std::array<std::int64_t, 4>>(sha256(bytes)).front() | 1;
}

void add_evaluated(Fingerprint& print, const PourValues& values) {
    std::array<Value, 3> pour;
    std::vector<Value> rest;
    const std::string time = values.contains("start_ts") ? "start_ts" : "end_ts";
    for (const auto& [column, value] : values) {
        const auto number = read_number(value);
        const Value rounded = number ? Value(std::round(*number)) : value;
        if (column == time) {
            print.time_us = read_time_us(value).value_or(0);
        } else if (column == "end_ts") {
            rest.emplace_back(read_time_us(value).value_or(0) / second_us);
        } else if (column == "card_uid") {
            pour[0] = value;
        } else if (column == "tap_id") {
            pour[1] = rounded;
        } else if (column == "volume_ml") {
            pour[2] = rounded;
        } else {
            rest.push_back(value);
        }
    }
    print.pour = hash_of(pour);
    print.rest = hash_of(rest);
}

}  // namespace tapline::own_table
