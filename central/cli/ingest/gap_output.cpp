#include "central/cli/ingest/gap_output.hpp"

#include <map>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/page_words.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "common/card_uid.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

// $1 the key of a price in its history; {} is the section `beers`.
constexpr std::string_view beer_name_sql = R"sql(
SELECT b.name::text FROM ({}
) AS b (keg, key, name, price) WHERE b.key::text = $1::text LIMIT 1
)sql";

std::string name_or_key(const pours::NamesByKey& names, const std::string& key) {
    const auto name = names.find(key);
    return printable(name != names.end() && !name->second.empty() ? name->second : key);
}

/// Gives each card the spelling that the bar's database has.
void respell_cards(const pours::Store& store, std::vector<settle::Probe>& probes) {
    if (store.rules().spellings.empty()) {
        return;
    }
    std::map<std::string, std::string> stored;
    pg::ArrayBuilder spellings;
    for (const settle::Probe& probe : probes) {
        if (const auto [card, is_new] =
                stored.emplace(normalised_card(probe.card_uid), probe.card_uid);
            is_new) {
            spellings.text(card->first);
        }
    }
    for (const pg::Row row : bar::ask(store.session(), store.rules().spellings, 2, spellings)) {
        stored[std::string(row.text(0))] = row.text(1);
    }
    for (settle::Probe& probe : probes) {
        probe.card_uid = stored[normalised_card(probe.card_uid)];
    }
}

/// Sums the waiting pours by who holds their cards now, at today's prices.
nlohmann::ordered_json waiting_by_guest(
    const pours::Store& store, const settle::GapReview& review
) {
    std::vector<settle::Probe> probes;
    probes.reserve(review.waiting.size());
    for (const settle::WaitingPour& pour : review.waiting) {
        probes.push_back({pour.card_uid, pour.tap_id, std::nullopt});
    }
    std::vector<settle::Facts> today;
    bar::with_settings(store.session(), [&] {
        respell_cards(store, probes);
        today = settle::probe_facts(store.session(), store.rules(), probes);
    });

    struct Sum {
        std::int64_t pours = 0;
        std::int64_t volume_ml = 0;
        std::int64_t cents = 0;
    };

    std::map<std::string, Sum> sums;
    std::vector<std::string> guests;
    for (std::size_t i = 0; i < today.size(); ++i) {
        const std::int64_t volume_ml = review.waiting[i].volume_ml;
        Sum& sum = sums[guests.emplace_back(today[i].holder ? today[i].holder->guest_id : "")];
        ++sum.pours;
        sum.volume_ml += volume_ml;
        sum.cents +=
            today[i].keg ? settle::amount_cents(volume_ml, today[i].keg->price_cents_per_liter) : 0;
    }
    std::erase(guests, "");
    const auto names = pours::guest_names(store.session(), store.rules(), guests);
    auto list = nlohmann::ordered_json::array();
    for (const auto& [guest, sum] : sums) {
        list.push_back(
            {{"guest_id", guest},
             {"name", guest.empty() ? "cards that nobody holds" : name_or_key(names, guest)},
             {"pours", sum.pours},
             {"volume_ml", sum.volume_ml},
             {"estimate_cents", sum.cents}}
        );
    }
    return list;
}

std::string open_gap_text(const settle::GapReview& review, const nlohmann::ordered_json& gap) {
    std::string text = wrapped(fmt::format(
        "Gap {}: the database has lost what was entered between {} and {}. Taps have resent {} of "
        "{} so far.",
        review.gap->id,
        gap["lost_from"].get<std::string>(),
        gap["lost_until"].get<std::string>(),
        review.gap->missing_rows - review.gap->outstanding_rows,
        counted(review.gap->missing_rows, "lost pour")
    ));
    if (review.subjects.empty()) {
        return text;
    }
    text += review.gap->is_brief ? "Under a minute was lost, so later pours are charged.\n"
                                 : "Until it is closed, all other pours wait.\n";
    if (review.charged_unnoticed > 0 && !review.gap->is_brief) {
        text += wrapped(fmt::format(
            "Central charged {} between the start of the gap and the report of a device. Check "
            "them with `tapline-central pours "
            "list`.",
            counted(review.charged_unnoticed, "pour")
        ));
    }
    return text;
}

}  // namespace

std::string gap_time_text(pg::Session& session, std::int64_t time_us) {
    return session.text(
        "SELECT to_char(to_timestamp($1::bigint), 'YYYY-MM-DD HH24:MI:SSTZH:TZM')",
        time_us / 1'000'000
    );
}

std::string entered_change_text(const pours::Store& store, const settle::EnteredChange& change) {
    pg::Session& session = store.session();
    const bar::Rules& rules = store.rules();
    if (change.subject == "cards") {
        const auto names = pours::guest_names(session, rules, {change.value});
        return fmt::format(
            "card {} went to {}", printable(change.key), name_or_key(names, change.value)
        );
    }
    if (change.subject == "balances") {
        const std::int64_t cents = std::stoll(change.value);
        return fmt::format(
            "the balance of {} {} by {}",
            name_or_key(pours::guest_names(session, rules, {change.key}), change.key),
            cents > 0 ? "rose" : "fell",
            amount_text(std::abs(cents))
        );
    }
    if (change.subject == "kegs") {
        const auto names = pours::beer_names(session, rules, {change.value});
        return fmt::format("tap {} got the keg {}", change.key, name_or_key(names, change.value));
    }
    const pg::Result beer =
        rules.beers.empty()
            ? pg::Result()
            : bar::query(session, fmt::format(beer_name_sql, rules.beers.sql), change.key);
    return fmt::format(
        "the price of {} became {}",
        printable(beer.empty() ? change.key : std::string(beer[0].text(0))),
        amount_text(std::stoll(change.value))
    );
}

std::string lapse_text(const settle::Lapse& lapse) {
    if (lapse.key.empty()) {
        return "all " + lapse.subject;
    }
    return lapse.subject == "cards"  ? "the holder of card " + printable(lapse.key)
           : lapse.subject == "kegs" ? "the keg of tap " + lapse.key
                                     : "the price of " + amount_text(std::stoll(lapse.key));
}

nlohmann::ordered_json review_json(const pours::Store& store, const settle::GapReview& review) {
    pg::Session& session = store.session();
    const auto empty = nlohmann::ordered_json::array();
    nlohmann::ordered_json json{{"gap", nullptr}, {"histories", empty}, {"changes", empty}};
    if (const auto& gap = review.gap) {
        json["gap"] = {
            {"id", gap->id},
            {"lost_from", gap_time_text(session, pours::parse_time_us(session, gap->lost_from))},
            {"lost_until", gap_time_text(session, pours::parse_time_us(session, gap->lost_until))},
            {"is_brief", gap->is_brief},
            {"missing_rows", gap->missing_rows},
            {"outstanding_rows", gap->outstanding_rows},
            {"charged_unnoticed", review.charged_unnoticed}};
    }
    for (const bar::HistoryLapse& lapse : review.histories) {
        json["histories"].push_back(
            {{"subject", lapse.subject},
             {"recorded_since",
              lapse.until_us ? nlohmann::ordered_json(gap_time_text(session, *lapse.until_us))
                             : nullptr}}
        );
    }
    for (const settle::EnteredChange& change : review.changes) {
        json["changes"].push_back(
            {{"number", json["changes"].size() + 1},
             {"subject", change.subject},
             {"key", change.key},
             {"value", change.value},
             {"entered_at", gap_time_text(session, change.entered_us)},
             {"text", entered_change_text(store, change)}}
        );
    }
    json["waiting"] = waiting_by_guest(store, review);
    return json;
}

std::string review_text(const settle::GapReview& review, const nlohmann::ordered_json& json) {
    std::string text = review.gap ? open_gap_text(review, json["gap"]) : "No gap is open.\n";
    for (const auto& history : json["histories"]) {
        const auto& since = history["recorded_since"];
        text += fmt::format(
            "The history of {} {}.\n",
            history["subject"].get<std::string>(),
            since.is_null() ? "isn't recorded; `tapline-central status` has the remedy"
                            : "is complete only since " + since.get<std::string>()
        );
    }
    if (review.gap && !review.subjects.empty()) {
        text += review.changes.empty() ? "\nNo handover, keg or price has been entered since.\n"
                                       : "\nEntered since:\n";
    }
    for (const auto& change : json["changes"]) {
        text += fmt::format(
            "  {}. {} (entered {})\n",
            change["number"].get<int>(),
            change["text"].get<std::string>(),
            change["entered_at"].get<std::string>()
        );
    }
    text += review.waiting.empty() ? "" : "\nWaiting, by today's card holders and prices:\n";
    for (const auto& sum : json["waiting"]) {
        text += fmt::format(
            "  {}: {}, {}, about {}\n",
            sum["name"].get<std::string>(),
            counted(sum["pours"].get<std::int64_t>(), "pour"),
            bulk_text(sum["volume_ml"].get<std::int64_t>()),
            amount_text(sum["estimate_cents"].get<std::int64_t>())
        );
    }
    return text;
}

}  // namespace tapline::cli
