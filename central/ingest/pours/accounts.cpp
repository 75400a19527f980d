#include "central/ingest/pours/accounts.hpp"

#include <utility>
#include <vector>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/names.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

constexpr int facts_guest_column = 7;

// $1 a keg, $2 microseconds since 1970. A keg that came off a tap first has been there all along.
constexpr std::string_view is_tapped_later_sql = R"sql(
SELECT (SELECT h.new_keg_id::text = $1::text AND h.changed_at > to_timestamp($2::bigint / 1e6) FROM tapline.tap_keg_history h
    WHERE $1::text IN (h.old_keg_id::text, h.new_keg_id::text) ORDER BY h.changed_at, h.change_id LIMIT 1) IS TRUE
)sql";

template <typename State, typename... Args>
std::optional<State> read_by_key(
    const Store& store, const bar::SqlStatement& section, Args&&... args
) {
    if (section.empty()) {
        return std::nullopt;
    }
    const pg::Result rows =
        query_or_empty(store.session(), section.sql, std::forward<Args>(args)...);
    if (rows.empty()) {
        return std::nullopt;
    }
    if (rows.columns() != pg::column_count<State>) {
        bar::refuse_text(section, "it gives another number of columns");
    }
    return pg::decode<State>(rows[0]);
}

}  // namespace

std::optional<PayerState> read_payer(const Store& store, const std::string& guest_id) {
    return read_by_key<PayerState>(store, store.rules().payer, guest_id, "", "{NULL}");
}

std::optional<KegState> read_keg(
    const Store& store, const std::string& keg_id, std::int64_t time_us
) {
    pg::ArrayBuilder time;
    time.timestamp_us(time_us);
    return read_by_key<KegState>(store, store.rules().keg, keg_id, time);
}

std::string identify_guest(const Store& store, const std::string& text) {
    if (store.rules().guests.empty()) {
        store.require(store.rules().payer, "payer", "name a guest by key instead of by card");
    }
    if (const auto payer = read_payer(store, text)) {
        return payer->guest_id;
    }
    const NamesByKey guests = find_one_guest(store.session(), store.rules(), text);
    if (guests.empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_guest",
            fmt::format("no guest '{}' was found", printable(text, 100)),
            "give the guest's key or card"
        );
    }
    return guests.begin()->first;
}

std::string identify_holder(const Store& store, const std::string& card, const SettledPour& pour) {
    auto spellings = stored_spellings(store.session(), store.rules(), card);
    if (spellings.empty()) {
        spellings = usual_spellings(card);
    }
    for (const std::string& spelling : spellings) {
        pg::ArrayBuilder ids, cards, taps, times;
        ids.null();
        cards.text(spelling);
        taps.integer(pour.tap_id);
        times.timestamp_us(pour.time_us);
        const pg::Result facts =
            query_or_empty(store.session(), store.rules().facts.sql, ids, cards, taps, times);
        if (!facts.empty() && !facts[0].is_null(facts_guest_column)) {
            return std::string(facts[0].text(facts_guest_column));
        }
    }
    throw Error(
        ErrorKind::usage,
        "unknown_guest",
        fmt::format("nobody had the card {} at the time of this pour", printable(card, 100)),
        "check the card's number, or give the guest's key"
    );
}

KegState identify_keg(const Store& store, const std::string& keg_id, std::int64_t time_us) {
    if (store.rules().keg.empty() && !store.rules().charges()) {
        throw Error(
            ErrorKind::refused,
            "rules_lack_section",
            "in a bar that only records, a pour always belongs to the keg that was on its tap at "
            "that time",
            "correct what is left in the kegs with `tapline-central kegs correct`"
        );
    }
    store.require(store.rules().keg, "keg", "name another keg");
    const std::string key = find_keg_key(store.session(), store.rules(), keg_id);
    if (!key.ends_with(lower_case(keg_id)) &&
        store.session().boolean(is_tapped_later_sql, key, time_us)) {
        throw Error(
            ErrorKind::usage,
            "keg_tapped_later",
            fmt::format(
                "'{}' names today's keg, which was tapped after this pour", printable(keg_id, 100)
            ),
            fmt::format("give the key of the keg that you mean; today's is {}", printable(key))
        );
    }
    auto keg = read_keg(store, key, time_us);
    if (!keg) {
        throw Error(
            ErrorKind::usage,
            "unknown_keg",
            fmt::format("there is no keg '{}'", printable(keg_id, 100)),
            "give the keg's key as in its table"
        );
    }
    return std::move(*keg);
}

}  // namespace tapline::pours
