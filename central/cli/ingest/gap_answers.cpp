#include "central/cli/ingest/gap_answers.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

// $1 a time of day, $2 and $3 microseconds since 1970 -> the dates on which it lies between these
constexpr std::string_view dates_of_time_sql = R"sql(
SELECT to_char(d, 'YYYY-MM-DD ') FROM to_timestamp($2::bigint / 1e6) a, to_timestamp($3::bigint / 1e6) b,
    generate_series(a::date::timestamp, b::date::timestamp, '1 day') d
WHERE (d + $1::text::time)::timestamptz BETWEEN date_trunc('minute', a) AND b LIMIT 2
)sql";

[[noreturn]] void throw_bad_answer(
    const std::string& text, std::string_view why, std::string advice
) {
    throw Error(
        ErrorKind::usage,
        "bad_answer",
        fmt::format("'{}' {}", printable(text, 60), why),
        std::move(advice)
    );
}

/// Returns the whole day, minute or second that the text names.
settle::Interval parse_moment(
    pg::Session& session, std::string text, const settle::Interval& possible
) {
    const auto colon = text.find(':');
    if (colon == std::string::npos) {
        const auto [from_us, until_us] = pours::parse_day(session, text);
        return {from_us, until_us - 1};
    }
    const bool has_seconds = text.substr(std::min(colon + 3, text.size())).starts_with(':');
    if (colon <= 2) {
        const pg::Result dates = pours::query_or_empty(
            session, dates_of_time_sql, text, possible.from_us, possible.until_us
        );
        if (dates.rows() != 1) {
            throw_bad_answer(
                text,
                dates.empty() ? "is no time between the start of the gap and the entry"
                              : "fits several days",
                "give the time with its date, such as '2026-11-20 21:30'"
            );
        }
        text.insert(0, dates[0].text(0));
    }
    const std::int64_t from_us = pours::parse_time_us(session, text);
    return {from_us, from_us + (has_seconds ? 1'000'000 : 60'000'000) - 1};
}

}  // namespace

std::optional<settle::Interval> parse_gap_answer(
    pg::Session& session, const std::string& text, const settle::Interval& possible
) {
    const std::string word = lower_case(trimmed(text));
    if (word == "entered" || word == "unknown") {
        return word == "unknown" ? std::optional(possible) : std::nullopt;
    }
    const auto dots = text.find("..");
    // The ends of a span may lie outside, as when somebody says "between eight and nine".
    constexpr std::int64_t slack_us = 3 * 3'600'000'000;
    const std::int64_t slack = dots == std::string::npos ? 0 : slack_us;
    const auto moment = [&](std::string_view part) {
        return parse_moment(
            session,
            std::string(trimmed(part)),
            {possible.from_us - slack, possible.until_us + slack}
        );
    };
    const settle::Interval span{
        moment(text.substr(0, dots)).from_us,
        moment(dots == std::string::npos ? text : text.substr(dots + 2)).until_us};
    if (span.from_us > span.until_us || !span.overlaps(possible)) {
        throw_bad_answer(
            text,
            "isn't between the start of the gap and the entry",
            fmt::format("answer with {}", gap_answer_forms)
        );
    }
    return span;
}

std::vector<settle::Lapse> parse_unknown_part(const pours::Store& store, const std::string& text) {
    if (text == "all") {
        return {{"cards"}, {"kegs"}, {"prices"}};
    }
    if (text == "cards" || text == "kegs" || text == "prices") {
        return {{text}};
    }
    const auto look_up = [&store](const std::string& card, std::int64_t tap) {
        settle::Facts facts;
        bar::with_settings(store.session(), [&] {
            facts = settle::probe_facts(
                        store.session(), store.rules(), {{card, tap, std::nullopt}}
            ).front();
        });
        return facts;
    };
    const std::string key = text.substr(text.find(':') + 1);
    if (text.starts_with("tap:") && !key.empty() && key.size() < 10 &&
        key.find_first_not_of("0123456789") == std::string::npos &&
        look_up("", std::stoi(key)).tap_status) {
        return {{"kegs", std::to_string(std::stoi(key))}};
    }
    if (text.starts_with("card:") && pours::is_storable(key) &&
        (look_up(key, 0).card_uid ||
         !pours::stored_spellings(store.session(), store.rules(), key).empty())) {
        return {{"cards", key}};
    }
    throw_bad_answer(
        text,
        "names no card or tap that the bar has",
        "write card:UID, tap:N, cards, kegs, prices or all"
    );
}

}  // namespace tapline::cli
