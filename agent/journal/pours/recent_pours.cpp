#include "agent/journal/pours/recent_pours.hpp"

#include "agent/journal/pours/uncharged.hpp"
#include "common/pour.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_recent_pours = R"sql(
SELECT substr(client_tx_id, 1, 100), substr(short_id, 1, 8), substr(card_uid, 1, 50), tap_id, duration_ms, volume_ml,
       coalesce(tail_volume_ml, 0), price_cents,
       typeof(tap_id) || typeof(duration_ms) || typeof(price_cents) = 'integerintegerinteger'
           AND length(client_tx_id) BETWEEN 1 AND 100 AND length(short_id) BETWEEN 6 AND 8 AND length(card_uid) <= 50
           AND duration_ms >= 0 AND volume_ml <= ?2 AND coalesce(tail_volume_ml, 0) BETWEEN 0 AND volume_ml,
       seq <= (SELECT acked_through FROM tapline_journal), status = 'held'
FROM pours ORDER BY seq DESC LIMIT ?1
)sql";

}  // namespace

std::vector<RecentPour> read_recent_pours(Database& database) {
    std::vector<RecentPour> pours;
    if (!has_adopted_columns(database)) {
        return pours;
    }
    auto row = database.prepare(sql_recent_pours);
    row.bind(1, recent_window_rows).bind(2, max_volume_ml);
    while (row.step()) {
        RecentPour& pour = pours.emplace_back();
        int column = 0;
        for (std::string* text : {&pour.client_tx_id, &pour.short_id, &pour.card_uid}) {
            *text = row.text(column++);
        }
        for (std::int64_t* number :
             {&pour.tap_id,
              &pour.duration_ms,
              &pour.volume_ml,
              &pour.tail_volume_ml,
              &pour.price_cents}) {
            const Value value = row.value(column++);
            *number = whole_number(&value).value_or(0);
        }
        for (bool* flag : {&pour.is_valid, &pour.acknowledged, &pour.held}) {
            *flag = row.integer(column++) != 0;
        }
    }
    return pours;
}

}  // namespace tapline::journal
