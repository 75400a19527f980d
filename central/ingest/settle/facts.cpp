#include "central/ingest/settle/facts.hpp"

#include <map>
#include <unordered_map>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/journal_shapes.hpp"
#include "central/ingest/settle/prepare.hpp"
#include "common/error.hpp"

namespace tapline::settle {

namespace {

/// A longer text is no card, and needn't travel.
constexpr std::size_t max_card_bytes = 200;

/// With the mark of the schema.
constexpr int facts_columns = 17;

struct Wanted {
    std::size_t row = 0;
    std::string card_uid;  ///< empty: as the row has it
};

/// A NULL in one guest's or keg's row is that pour's fault, so it goes to quarantine and the tap's
/// later pours pass. Taking a balance as 0 would lose the charge, because NULL - amount is NULL.
void require_value(const pg::Row& row, int column, std::string_view what, std::string_view key) {
    if (row.is_null(column)) {
        throw Error(
            ErrorKind::data,
            "null_fact",
            fmt::format("the settling rules give NULL as the {} {}", what, key),
            "set the value in the bar's table, or use coalesce() in the rules"
        );
    }
}

Keg read_keg(const pg::Row& row, int first) {
    Keg keg;
    keg.keg_id = row.text(first);
    keg.status = row.text(first + 1);
    require_value(row, first + 2, "volume left in the keg", keg.keg_id);
    require_value(row, first + 3, "price of the keg", keg.keg_id);
    keg.volume_ml = row.integer(first + 2);
    keg.price_cents_per_liter = row.integer(first + 3);
    return keg;
}

std::optional<ExistingPour> read_existing(const pg::Row& row) {
    if (row.is_null(1)) {
        return std::nullopt;
    }
    require_value(row, 3, "tap of the booked pour", row.text(1));
    require_value(row, 4, "volume of the booked pour", row.text(1));
    return ExistingPour{
        std::string(row.text(1)), std::string(row.text(2)), row.integer(3), row.integer(4)};
}

Facts read_facts(const pg::Row& row) {
    Facts facts;
    facts.existing = read_existing(row);
    // A pour that is booked already needs neither a balance nor a keg.
    const auto wanted = [&](int column) { return !facts.existing || !row.is_null(column); };
    facts.card_uid = row.optional_text(5);
    facts.card_status = row.text(6);
    if (!row.is_null(7) && wanted(8) && wanted(9)) {
        require_value(row, 8, "state of the payer", row.text(7));
        require_value(row, 9, "balance of the payer", row.text(7));
        facts.holder = Holder{std::string(row.text(7)), row.boolean(8), row.integer(9)};
    }
    facts.tap_status = row.optional_text(10);
    if (!row.is_null(11) && !row.is_null(14) && wanted(13)) {
        facts.keg = read_keg(row, 11);
    }
    facts.keg_has_no_price = !row.is_null(11) && row.is_null(14);
    facts.visit_id = row.optional_text(15);
    return facts;
}

/// False: the bar's tables have been altered since the rules were chosen.
bool look_up(
    pg::Session& session,
    const bar::Chosen& chosen,
    const std::vector<SettleRow>& rows,
    const std::vector<Wanted>& wanted,
    std::vector<Facts>& facts
) {
    pg::ArrayBuilder ids;
    pg::ArrayBuilder cards;
    pg::ArrayBuilder taps;
    pg::ArrayBuilder times;
    for (const auto& want : wanted) {
        const auto& row = rows[want.row];
        times.timestamp_us(row.time->assignment_us());
        const auto* clean = std::get_if<CleanPour>(row.pour);
        if (clean == nullptr) {
            const auto id = storable_id(*row.raw);
            id.empty() ? ids.null() : ids.text(id);
            const auto place = place_of_refused(row);
            place ? cards.text(place->card_uid) : cards.null();
            place ? taps.integer(place->tap_id) : taps.null();
            continue;
        }
        ids.text(clean->client_tx_id);
        cards.text(want.card_uid.empty() ? clean->card_uid : want.card_uid);
        taps.integer(clean->tap_id);
    }
    const bar::Text& text = chosen.rules->facts;
    const auto found = bar::ask(session, text, facts_columns, ids, cards, taps, times);
    std::vector<bool> told(wanted.size());
    try {
        for (const auto row : found) {
            const auto place = static_cast<std::size_t>(row.integer(0) - 1);
            if (place >= wanted.size()) {
                bar::refuse_text(text, "the query's first column isn't the position of a pour");
            }
            if (told[place]) {
                bar::refuse_text(
                    text,
                    "the query returns several rows for one pour, because a JOIN finds several "
                    "cards, taps, kegs or prices"
                );
            }
            told[place] = true;
            facts[wanted[place].row] = read_facts(row);
        }
    } catch (const Error& error) {
        if (error.code() == "result_type") {
            bar::refuse_text(text, error.what());
        }
        throw;
    }
    return found.empty() || found[0].text(facts_columns - 1) == chosen.schema_mark;
}

/// Rows whose card isn't spelled as in `cards`, looked up again under the one card that reads
/// alike.
void look_up_respelled(
    pg::Session& session,
    const bar::Chosen& chosen,
    const std::vector<SettleRow>& rows,
    std::vector<Facts>& facts
) {
    std::map<std::string, std::vector<std::size_t>> by_spelling;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto* clean = std::get_if<CleanPour>(rows[i].pour);
        if (clean == nullptr || facts[i].card_uid || facts[i].existing) {
            continue;
        }
        if (auto spelling = normalised_card(clean->card_uid); !spelling.empty()) {
            by_spelling[std::move(spelling)].push_back(i);
        }
    }
    if (by_spelling.empty() || chosen.rules->spellings.empty()) {
        return;
    }
    pg::ArrayBuilder spellings;
    for (const auto& [spelling, indexes] : by_spelling) {
        spellings.text(spelling);
    }
    std::vector<Wanted> wanted;
    for (const auto row : bar::ask(session, chosen.rules->spellings, 2, spellings)) {
        for (const auto index : by_spelling.at(std::string(row.text(0)))) {
            wanted.push_back({index, std::string(row.text(1))});
        }
    }
    if (wanted.empty()) {
        return;
    }
    static_cast<void>(look_up(session, chosen, rows, wanted, facts));
    for (const auto& want : wanted) {
        facts[want.row].card_respelled = true;
    }
}

}  // namespace

std::optional<CleanPour> readable_part(const RawPour& raw) {
    const auto* card_text = std::get_if<Text>(raw.find("card_uid"));
    const auto* tap_id = std::get_if<std::int64_t>(raw.find("tap_id"));
    const auto* volume_ml = std::get_if<std::int64_t>(raw.find("volume_ml"));
    if (card_text == nullptr || tap_id == nullptr || volume_ml == nullptr) {
        return std::nullopt;
    }
    CleanPour part;
    part.seq = raw.seq;
    part.card_uid = card_text->bytes;
    part.tap_id = *tap_id;
    part.volume_ml = *volume_ml;
    return part;
}

std::optional<CleanPour> place_of_refused(const SettleRow& row) {
    RawPour scratch;
    const RawPour& raw = translated(*row.revision, *row.raw, scratch);
    const auto* text = std::get_if<Text>(raw.find("card_uid"));
    const auto* tap_id = std::get_if<std::int64_t>(raw.find("tap_id"));
    if (text == nullptr || tap_id == nullptr) {
        return std::nullopt;
    }
    const bool storable = *tap_id >= INT32_MIN && *tap_id <= INT32_MAX &&
                          text->bytes.size() <= max_card_bytes &&
                          text->bytes.find('\0') == std::string::npos && is_valid_utf8(text->bytes);
    if (!storable) {
        return std::nullopt;
    }
    CleanPour place;
    place.card_uid = text->bytes;
    place.tap_id = *tap_id;
    return place;
}

std::unordered_map<std::string_view, ExistingPour> find_pours(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string_view>& ids
) {
    pg::ArrayBuilder wanted, cards, taps, times;
    for (const std::string_view id : ids) {
        wanted.text(id);
        cards.null();
        taps.null();
        times.null();
    }
    std::unordered_map<std::string_view, ExistingPour> found;
    for (const auto row :
         bar::ask(session, rules.facts, facts_columns, wanted, cards, taps, times)) {
        if (auto pour = read_existing(row)) {
            found.emplace(ids[static_cast<std::size_t>(row.integer(0) - 1)], std::move(*pour));
        }
    }
    return found;
}

FoundFacts find_facts(pg::Session& session, const std::vector<SettleRow>& rows) {
    constexpr int turns = 3;
    std::vector<Facts> facts(rows.size());
    std::vector<Wanted> wanted(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        wanted[i].row = i;
    }
    auto chosen = bar::choose_rules(session);
    for (int turn = 1; !look_up(session, chosen, rows, wanted, facts); ++turn) {
        if (turn == turns) {
            throw Error(
                ErrorKind::pg,
                "schema_changes",
                "the bar's tables were altered repeatedly while a pour was being settled",
                "no action is needed: the pour is sent again",
                "40001"
            );
        }
        chosen = bar::choose_rules(session);
    }
    look_up_respelled(session, chosen, rows, facts);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].keg_id.empty()) {
            continue;
        }
        facts[i].keg.reset();
        if (chosen.rules->keg.empty()) {
            throw Error(
                ErrorKind::usage,
                "no_keg_section",
                fmt::format(
                    "the settling rules {} have no section `keg`, so no other keg can be named",
                    chosen.rules->name
                ),
                "leave --keg out, or add the section: `tapline-central rules show bar_0001`"
            );
        }
        pg::ArrayBuilder at;
        at.timestamp_us(rows[i].time->assignment_us());
        for (const auto row : bar::ask(session, chosen.rules->keg, 4, rows[i].keg_id, at)) {
            facts[i].keg = read_keg(row, 0);
        }
    }
    return {chosen.rules, std::move(facts)};
}

}  // namespace tapline::settle
