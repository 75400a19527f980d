#include "central/ingest/pours/pours_csv.hpp"

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/takings_csv.hpp"
#include "common/error.hpp"

namespace tapline::pours {

namespace {

constexpr std::string_view pour_places_sql = R"sql(
SELECT place.bar, business.day, to_char(i.at, 'YYYY-MM-DD"T"HH24:MI:SSTZH:TZM')
FROM (SELECT journal_id, to_timestamp(0) + us * interval '1 microsecond' AS at, ord
    FROM unnest($1::uuid[], $2::bigint[]) WITH ORDINALITY AS u(journal_id, us, ord)) i {}
ORDER BY i.ord
)sql";

}  // namespace

std::vector<PourPlace> places_of(pg::Session& session, const std::vector<SettledPour>& found) {
    pg::ArrayBuilder journals;
    pg::ArrayBuilder times;
    for (const SettledPour& pour : found) {
        journals.text(pour.receipt.journal_id);
        times.integer(pour.time_us);
    }
    const std::string sql =
        fmt::format(pour_places_sql, BarDays(session).join_day("i.journal_id", "i.at"));
    return pg::decode_all<PourPlace>(session.query(sql, journals, times));
}

std::string pours_csv(const Store& store, Filter filter, std::size_t max_pours) {
    std::string text =
        "\uFEFFtime,day,bar,device,tap,beer,card,guest,volume_ml,amount_cents,corrections,id\r\n";
    filter.after.clear();
    filter.limit = max_page_size;
    std::size_t count = 0;
    for (bool has_more = true; has_more; has_more = !filter.after.empty()) {
        const SearchPage found = search(store, filter);
        count += found.pours.size();
        if (count > max_pours) {
            throw Error(
                ErrorKind::usage,
                "too_many_pours",
                fmt::format("more than {} pours match", max_pours),
                "choose a day or a bar"
            );
        }
        const auto places = places_of(store.session(), found.pours);
        for (std::size_t i = 0; i < found.pours.size(); ++i) {
            const SettledPour& pour = found.pours[i];
            text += fmt::format(
                "{},{},{},{},{},{},{},{},{},{},{},{}\r\n",
                places.at(i).time,
                places[i].day,
                csv_cell(places[i].bar),
                csv_cell(pour.controller),
                pour.tap_id ? std::to_string(*pour.tap_id) : "",
                csv_cell(pour.beer_name),
                csv_cell(pour.card_uid),
                csv_cell(pour.guest_name.empty() ? pour.charge.guest_id : pour.guest_name),
                pour.charge.volume_ml,
                pour.charge.amount_cents,
                pour.corrections,
                to_string(pour.receipt)
            );
        }
        filter.after = found.next;
    }
    return text;
}

}  // namespace tapline::pours
