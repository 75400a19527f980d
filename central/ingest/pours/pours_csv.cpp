#include "central/ingest/pours/pours_csv.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/takings_csv.hpp"
#include "common/card_uid.hpp"

namespace tapline::pours {

namespace {

constexpr std::string_view pour_places_sql = R"sql(
SELECT place.bar, business.day, to_char(i.at, 'YYYY-MM-DD"T"HH24:MI:SSTZH:TZM')
FROM (SELECT journal_id, to_timestamp(0) + us * interval '1 microsecond' AS at, ord
    FROM unnest($1::uuid[], $2::bigint[]) WITH ORDINALITY AS u(journal_id, us, ord)) i {}
ORDER BY i.ord
)sql";

constexpr std::size_t date_chars = 10;
constexpr std::size_t clock_chars = 8;

/// A spreadsheet reads 049060E3 as a number, but not 04:90:60:E3. A shorter card would look like
/// a time that way.
std::string card_with_colons(const std::string& card) {
    const std::string digits = upper_case(normalised_card(card));
    std::string text;
    for (std::size_t i = 0; i < digits.size(); i += 2) {
        text += (i == 0 ? "" : digits.size() > 6 ? ":" : "_") + digits.substr(i, 2);
    }
    return text;
}

}  // namespace

std::vector<PourPlace> places_of(pg::Session& session, const std::vector<SettledPour>& found) {
    pg::ArrayBuilder journals;
    pg::ArrayBuilder times;
    for (const SettledPour& pour : found) {
        journals.text(pour.receipt.journal_id);
        times.integer(pour.shown_time_us());
    }
    const std::string sql =
        fmt::format(pour_places_sql, BarDays(session).join_day("i.journal_id", "i.at"));
    return pg::decode_all<PourPlace>(session.query(sql, journals, times));
}

PoursCsv::PoursCsv(Filter filter, bool masks_cards)
    : filter_(std::move(filter)), masks_cards_(masks_cards) {
    filter_.after.clear();
    filter_.limit = max_page_size;
}

std::string PoursCsv::next_lines(const Store& store) {
    if (is_done_) {
        return {};
    }
    const auto shown = [this](const std::string& card) {
        return csv_cell(masks_cards_ ? masked_card(card) : card);
    };
    std::string text =
        !filter_.after.empty()
            ? ""
            : "\uFEFFtime,day,bar,device,tap,beer,card,guest,volume_ml,amount_cents,corrections,id,"
              "local_time,litres,amount,card_number\r\n";
    const SearchPage found = search(store, filter_);
    const auto places = places_of(store.session(), found.pours);
    for (std::size_t i = 0; i < found.pours.size(); ++i) {
        const SettledPour& pour = found.pours[i];
        text += fmt::format(
            "{},{},{},{},{},{},{},{},{},{},{},{},{} {},{},{}\r\n",
            places.at(i).time,
            places[i].day,
            csv_cell(places[i].bar),
            csv_cell(pour.controller),
            pour.tap_id ? std::to_string(*pour.tap_id) : "",
            csv_cell(pour.beer_name),
            shown(pour.card_uid),
            pour.guest_name.empty() ? shown(pour.charge.guest_id) : csv_cell(pour.guest_name),
            pour.charge.volume_ml,
            pour.charge.amount_cents,
            pour.corrections,
            to_string(pour.receipt),
            places[i].time.substr(0, date_chars),
            places[i].time.substr(date_chars + 1, clock_chars),
            decimal_cells(pour.charge.volume_ml, pour.charge.amount_cents),
            shown(card_with_colons(pour.card_uid))
        );
    }
    filter_.after = found.next;
    is_done_ = found.next.empty();
    return text;
}

}  // namespace tapline::pours
