#include "central/ingest/pours/pours_csv.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/takings_csv.hpp"
#include "common/card_uid.hpp"
#include "common/error.hpp"

namespace tapline::pours {

namespace {

constexpr std::string_view pour_places_sql = R"sql(
SELECT place.bar, business.day, to_char(i.at, 'YYYY-MM-DD"T"HH24:MI:SSTZH:TZM')
FROM (SELECT journal_id, to_timestamp(0) + us * interval '1 microsecond' AS at, ord
    FROM unnest($1::uuid[], $2::bigint[]) WITH ORDINALITY AS u(journal_id, us, ord)) i {}
ORDER BY i.ord
)sql";

// {0} the columns, {1} and {2} their joins
constexpr std::string_view accepted_values_sql = R"sql(
SELECT s.ord - 1, s.sold_ml, (s.sold_amount * 100)::bigint FROM (
    SELECT r.ord, {0} FROM (
        SELECT *, 0 AS volume_ml, 0 AS amount FROM unnest($1::uuid[], $2::bigint[], $3::bigint[]) WITH ORDINALITY AS u (journal_id, epoch, seq, ord)) r
    {1} {2} WHERE a.seq IS NOT NULL) s
)sql";

constexpr std::string_view archived_before_sql = R"sql(
SELECT replace(to_char(max(p.ends_at), 'YYYY-MM-DD HH24:MI'), ' 00:00', '') FROM tapline.period p JOIN tapline.archive_file f USING (period_id)
WHERE f.row_count > 0 HAVING extract(epoch FROM max(p.ends_at)) > {}
)sql";

/// The file must add up to the takings, which count an accepted edit of the bar's own table.
void apply_accepted_edits(pg::Session& session, std::vector<SettledPour>& found) {
    pg::ArrayBuilder journals;
    pg::ArrayBuilder epochs;
    pg::ArrayBuilder seqs;
    for (const SettledPour& pour : found) {
        journals.text(pour.receipt.journal_id);
        epochs.integer(pour.receipt.epoch);
        seqs.integer(pour.receipt.seq);
    }
    const std::string sql = fmt::format(
        accepted_values_sql, sold_columns_sql, join_last_correction, join_accepted_edit
    );
    for (const pg::Row row : session.query(sql, journals, epochs, seqs)) {
        ChargeValues& charge = found.at(static_cast<std::size_t>(row.integer(0))).charge;
        charge.volume_ml = row.integer(1);
        charge.amount_cents = row.integer(2);
    }
}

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

std::string archived_before(pg::Session& session, const Filter& filter) {
    const std::int64_t from_us = filter.days.empty() ? min_time_us : span_of(filter.days).from_us;
    const pg::Result day =
        query_or_empty(session, fmt::format(archived_before_sql, from_us / 1'000'000));
    return day.empty() ? "" : std::string(day[0].text(0));
}

PoursCsv::PoursCsv(Filter filter, bool masks_cards, std::int64_t max_pours)
    : filter_(std::move(filter)), masks_cards_(masks_cards), pours_left_(max_pours) {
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
    SearchPage found = search(store, filter_);
    apply_accepted_edits(store.session(), found.pours);
    pours_left_ -= std::ssize(found.pours);
    if (pours_left_ < 0) {
        throw Error(
            ErrorKind::usage,
            "too_many_pours",
            "too many pours match for one file",
            "choose a shorter period or one bar"
        );
    }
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
