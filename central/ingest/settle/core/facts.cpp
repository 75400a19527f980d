#include "central/ingest/settle/core/facts.hpp"

#include <map>
#include <unordered_map>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "common/error.hpp"

namespace tapline::settle {

namespace {

/// A longer text is no card, and needn't travel.
constexpr std::size_t max_card_bytes = 200;

/// A column that is converted only when it is used. A bar's rules may give any placeholder in the
/// columns of a pour, payer or keg that they didn't find. The Result must outlive it.
class LazyColumn {
  public:
    [[nodiscard]] bool is_null() const { return row_->is_null(column_); }

    [[nodiscard]] std::int64_t integer() const { return row_->integer(column_); }

    [[nodiscard]] bool boolean() const { return row_->boolean(column_); }

    /// pg::decode calls this.
    friend void read_column(const pg::Row& row, int column, LazyColumn& value) {
        value.row_ = row;
        value.column_ = column;
    }

  private:
    std::optional<pg::Row> row_;
    int column_ = 0;
};

/// The columns of the section `keg`.
struct KegRow {
    std::optional<std::string_view> id;
    std::string_view status;
    LazyColumn volume_ml;
    LazyColumn price_cents_per_liter;
};

/// The columns of the section `facts`.
struct FactsRow {
    LazyColumn ordinal;
    std::optional<std::string_view> booked_id;
    std::string_view booked_card_uid;
    LazyColumn booked_tap_id;
    LazyColumn booked_volume_ml;
    std::optional<std::string_view> card_uid;
    std::string_view card_status;
    std::optional<std::string_view> payer_id;
    LazyColumn payer_is_active;
    LazyColumn balance_cents;
    std::optional<std::string_view> tap_status;
    KegRow keg;
    std::optional<std::string_view> visit_id;
    std::string_view schema_mark;

    [[nodiscard]] std::size_t index() const {
        return static_cast<std::size_t>(ordinal.integer() - 1);
    }
};

constexpr int facts_columns = pg::column_count<FactsRow>;

struct Wanted {
    std::size_t row = 0;
    std::string card_uid;  ///< empty: as the row has it
};

/// A NULL in one guest's or keg's row is that pour's fault, so it goes to quarantine and the tap's
/// later pours pass. Taking a balance as 0 would lose the charge, because NULL - amount is NULL.
void require_value(const LazyColumn& column, std::string_view what, std::string_view key) {
    if (column.is_null()) {
        throw Error(
            ErrorKind::data,
            "null_fact",
            fmt::format("the settling rules give NULL as the {} {}", what, key),
            "set the value in the bar's table, or use coalesce() in the rules"
        );
    }
}

Keg to_keg(const KegRow& row) {
    const std::string_view id = row.id.value_or("");
    require_value(row.volume_ml, "volume left in the keg", id);
    require_value(row.price_cents_per_liter, "price of the keg", id);
    return {
        std::string(id),
        std::string(row.status),
        row.volume_ml.integer(),
        row.price_cents_per_liter.integer()};
}

std::optional<ExistingPour> to_existing_pour(const FactsRow& row) {
    if (!row.booked_id) {
        return std::nullopt;
    }
    require_value(row.booked_tap_id, "tap of the booked pour", *row.booked_id);
    require_value(row.booked_volume_ml, "volume of the booked pour", *row.booked_id);
    return ExistingPour{
        std::string(*row.booked_id),
        std::string(row.booked_card_uid),
        row.booked_tap_id.integer(),
        row.booked_volume_ml.integer()};
}

/// Without the section `draw`, the rules needn't know what is left, so the keg never runs dry.
Keg untracked_keg(const KegRow& row) {
    const LazyColumn& price = row.price_cents_per_liter;
    return {
        std::string(row.id.value_or("")),
        "in_use",
        INT32_MAX,
        price.is_null() ? 0 : price.integer()};
}

/// Rules that only record need no payer, no price and, without `draw`, no keg.
void complete_free_facts(const bar::Rules& rules, const FactsRow& row, Facts& facts) {
    const LazyColumn& price = row.keg.price_cents_per_liter;
    if (!price.is_null() && price.integer() != 0 && !rules.stops_charging) {
        bar::refuse_text(
            rules.facts,
            "it returns a price, but the section `charge` is missing. To only record pours, "
            "return NULL instead"
        );
    }
    facts.is_free = true;
    facts.holder = Holder{std::string(row.payer_id.value_or("")), true, 0};
    facts.keg = rules.draw.empty() ? untracked_keg(row.keg)
                : facts.keg        ? facts.keg
                                   : facts.unpriced_keg;
    facts.keg_has_no_price = false;
}

Facts to_facts(const bar::Rules& rules, const FactsRow& row) {
    Facts facts;
    facts.existing = to_existing_pour(row);
    // A pour that is booked already needs neither a balance nor a keg.
    const auto wanted = [&](const LazyColumn& column) {
        return !facts.existing || !column.is_null();
    };
    facts.card_uid = row.card_uid;
    facts.card_status = row.card_status;
    if (rules.charges() && row.payer_id && wanted(row.payer_is_active) &&
        wanted(row.balance_cents)) {
        require_value(row.payer_is_active, "state of the payer", *row.payer_id);
        require_value(row.balance_cents, "balance of the payer", *row.payer_id);
        facts.holder = Holder{
            std::string(*row.payer_id), row.payer_is_active.boolean(), row.balance_cents.integer()};
    }
    facts.tap_status = row.tap_status;
    facts.keg_has_no_price = row.keg.id && row.keg.price_cents_per_liter.is_null();
    if (row.keg.id && !facts.keg_has_no_price && wanted(row.keg.volume_ml)) {
        facts.keg = rules.draw.empty() ? untracked_keg(row.keg) : to_keg(row.keg);
    }
    if (facts.keg_has_no_price && !row.keg.volume_ml.is_null()) {
        facts.unpriced_keg = Keg{
            std::string(*row.keg.id), std::string(row.keg.status), row.keg.volume_ml.integer(), 0};
    }
    facts.visit_id = row.visit_id;
    if (!rules.charges()) {
        complete_free_facts(rules, row, facts);
    }
    return facts;
}

std::vector<Facts> decode_facts(
    const bar::Rules& rules, const pg::Result& found, std::size_t count
) {
    const bar::SqlStatement& text = rules.facts;
    std::vector<Facts> facts(count);
    std::vector<bool> told(count);
    try {
        for (const auto row : found) {
            const auto columns = pg::decode<FactsRow>(row);
            const auto place = columns.index();
            if (place >= count) {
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
            facts[place] = to_facts(rules, columns);
        }
    } catch (const Error& error) {
        if (error.code() == "result_type") {
            bar::refuse_text(text, error.what());
        }
        throw;
    }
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
        times.timestamp_us(row.time->lookup_us());
        const auto* clean = row.clean_pour();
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
    const bar::SqlStatement& text = chosen.rules->facts;
    const auto found = bar::ask(session, text, facts_columns, ids, cards, taps, times);
    auto decoded = decode_facts(*chosen.rules, found, wanted.size());
    for (std::size_t i = 0; i < wanted.size(); ++i) {
        facts[wanted[i].row] = std::move(decoded[i]);
    }
    return found.empty() ? !chosen.assumed
                         : pg::decode<FactsRow>(found[0]).schema_mark == chosen.schema_mark;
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
        const auto* clean = rows[i].clean_pour();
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
    const auto volume_ml = whole_number(raw.find("volume_ml"));
    if (card_text == nullptr || tap_id == nullptr || !volume_ml) {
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
        const auto columns = pg::decode<FactsRow>(row);
        if (auto pour = to_existing_pour(columns)) {
            found.emplace(ids[columns.index()], std::move(*pour));
        }
    }
    return found;
}

FoundFacts find_facts(
    pg::Session& session, const std::vector<SettleRow>& rows, const bar::Chosen* known
) {
    constexpr int turns = 3;
    std::vector<Facts> facts(rows.size());
    std::vector<Wanted> wanted(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        wanted[i].row = i;
    }
    auto chosen = known != nullptr ? *known : bar::use_rules(session);
    for (int turn = 1; !look_up(session, chosen, rows, wanted, facts); ++turn) {
        // The caller has already relied on assumed rules, so it starts again.
        if (turn == turns || chosen.assumed) {
            throw Error(
                ErrorKind::pg,
                "schema_changes",
                "the bar's tables were altered while a pour was being settled",
                "no action is needed: the pour is sent again",
                "40001"
            );
        }
        chosen = bar::use_rules(session);
    }
    look_up_respelled(session, chosen, rows, facts);
    return {chosen.rules, std::move(facts)};
}

std::vector<Facts> probe_facts(
    pg::Session& session, const bar::Rules& rules, const std::vector<Probe>& probes
) {
    if (probes.empty()) {
        return {};
    }
    pg::ArrayBuilder ids, cards, taps, times;
    for (const Probe& probe : probes) {
        ids.null();
        cards.text(probe.card_uid);
        taps.integer(probe.tap_id);
        times.timestamp_us(probe.at_us);
    }
    const auto found = bar::ask(session, rules.facts, facts_columns, ids, cards, taps, times);
    return decode_facts(rules, found, probes.size());
}

std::optional<Keg> find_keg(
    pg::Session& session,
    const bar::Rules& rules,
    const std::string& keg_id,
    std::optional<std::int64_t> at_us
) {
    pg::ArrayBuilder at;
    at.timestamp_us(at_us);
    const auto found = bar::ask(session, rules.keg, pg::column_count<KegRow>, keg_id, at);
    return found.empty() ? std::nullopt : std::optional(to_keg(pg::decode<KegRow>(found[0])));
}

}  // namespace tapline::settle
