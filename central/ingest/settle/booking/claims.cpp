#include "central/ingest/settle/booking/claims.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/ingest/settle/booking/visit_starts.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

constexpr std::size_t short_id_length = 8;
constexpr std::int64_t max_authorisation_lead_us = 15'000'000;

// $1 the authorised price, $2 its time in an array, $3 the list price, $4 the bar's rounding.
// A price is void if the history leads to it but doesn't continue from it: see
// central/ingest/hold/temporary_prices.cpp. After a restore there is no next entry, and the beer is
// back at its old price.
constexpr std::string_view void_price_sql = R"sql(
SELECT EXISTS (
    SELECT FROM tapline.price_history h
    LEFT JOIN LATERAL (
        SELECT n.old_price_per_liter, greatest(n.changed_at, n.visible_at) AS at
        FROM tapline.price_history n
        WHERE n.beverage_id = h.beverage_id AND (n.changed_at, n.change_id) > (h.changed_at, h.change_id)
        ORDER BY n.changed_at, n.change_id LIMIT 1) later ON true
    WHERE abs(h.new_price_per_liter * 100 - $1::bigint) <= $4::bigint AND h.changed_at <= ($2::timestamptz[])[1]
    AND CASE WHEN later.at IS NOT NULL
        THEN later.at >= ($2::timestamptz[])[1] AND later.old_price_per_liter <> h.new_price_per_liter
        ELSE h.old_price_per_liter * 100 = $3::bigint AND NOT EXISTS (
            SELECT FROM tapline.price_history o
            WHERE o.changed_at > h.changed_at AND o.old_price_per_liter = h.new_price_per_liter
            AND o.new_price_per_liter = h.old_price_per_liter) END)
)sql";

/// Whether the row's price was set for this pour, and not for an earlier or a later one.
bool was_priced_for(const OpenPour& row, const TapSession& pour, bool fills_row) {
    if (!pour.started_us || !pour.ended_us) {
        return fills_row && row.priced_us <= row.authorised_us && row.priced_us <= pour.latest_us &&
               row.priced_us + clocks_differ_us >= pour.earliest_us;
    }
    // A much older row was abandoned, or has come back with a backup.
    const bool is_recent = fills_row ? row.priced_us + max_authorisation_lead_us >= pour.earliest_us
                                     : row.priced_us + clocks_differ_us >= *pour.started_us;
    return is_recent && row.priced_us <= (*pour.started_us + *pour.ended_us) / 2;
}

/// Older rules lack the last column, so their price dates from the first authorisation.
OpenPour decode_open_pour(const pg::Row& row, bool has_price_time) {
    OpenPour pour;
    const auto decode = [&](auto&... last_columns) {
        pg::decode_into(
            row,
            pour.pour_id,
            pour.visit_id,
            pour.tap_id,
            pour.by_hand,
            pour.short_id,
            pour.price_cents_per_liter,
            last_columns...
        );
    };
    if (has_price_time) {
        decode(pour.authorised_us, pour.priced_us);
    } else {
        decode(pour.authorised_us);
        pour.priced_us = pour.authorised_us;
    }
    return pour;
}

pg::Pending queue_open_section(
    pg::Session& session, const bar::Rules& rules, pg::ArrayBuilder& visits, pg::ArrayBuilder& since
) {
    if (rules.open_pours.empty()) {
        return {};
    }
    pg::Pending open = bar::analysis_of(rules.open_pours).parameter_count < 2
                           ? pg::enqueue(session, rules.open_pours, visits)
                           : pg::enqueue(session, rules.open_pours, visits, since);
    open.then([&rules](const pg::Result& rows) {
        if (rows.columns() != 7 && rows.columns() != 8) {
            bar::refuse_text(rules.open_pours, "the query must return 7 or 8 columns");
        }
    });
    return open;
}

}  // namespace

const OpenPour* OpenPours::pricing_row(
    const TapSession& pour, std::int64_t list_cents_per_liter, const OpenPour* filled
) const {
    for (const OpenPour& row : pours_) {
        if (row.by_hand || row.tap_id != pour.tap_id || row.visit_id != pour.visit_id ||
            row.price_cents_per_liter <= 0) {
            continue;
        }
        // If it is the list price as the bar rounded it, it holds for each pour.
        if (was_priced_for(row, pour, &row == filled) ||
            std::abs(row.price_cents_per_liter - list_cents_per_liter) <=
                max_rounding_cents_per_liter) {
            return &row;
        }
    }
    return nullptr;
}

OpenPour* OpenPours::waiting(
    std::string_view visit_id, std::int64_t tap_id, std::int64_t ended_us
) {
    const auto match = std::find_if(pours_.begin(), pours_.end(), [&](const OpenPour& pour) {
        return !pour.by_hand && !pour.taken && pour.visit_id == visit_id && pour.tap_id == tap_id &&
               pour.authorised_us <= ended_us + clocks_differ_us;
    });
    return match == pours_.end() ? nullptr : &*match;
}

pg::Pending queue_open_pours(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts
) {
    VisitStarts starts = visit_starts(rows, facts);
    if (starts.visits.empty() || rules.lock_visits.empty()) {
        return {};
    }
    pg::enqueue(session, rules.lock_visits, starts.visits);
    return queue_open_section(session, rules, starts.visits, starts.since);
}

OpenPours read_open_pours(
    pg::Session& session, const bar::Rules& rules, pg::ArrayBuilder& visits, pg::ArrayBuilder since
) {
    return decode_open_pours(queue_open_section(session, rules, visits, since).get());
}

OpenPours decode_open_pours(const pg::Result& rows) {
    std::vector<OpenPour> pours;
    for (const auto row : rows) {
        pours.push_back(decode_open_pour(row, rows.columns() == 8));
    }
    return OpenPours(std::move(pours));
}

bool has_void_price(pg::Session& session, const OpenPour& row, std::int64_t list_cents_per_liter) {
    if (std::abs(row.price_cents_per_liter - list_cents_per_liter) <=
        max_rounding_cents_per_liter) {
        return false;
    }
    pg::ArrayBuilder priced_at;
    priced_at.timestamp_us(row.priced_us);
    const pg::Result answer = session.query(
        void_price_sql,
        row.price_cents_per_liter,
        priced_at,
        list_cents_per_liter,
        max_rounding_cents_per_liter
    );
    return answer[0].boolean(0);
}

std::int64_t latest_or_now_us(const PourTime& time) {
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    return time.latest_us.value_or(now.count());
}

std::optional<std::int64_t> ended_us(const CleanPour& pour, const PourTime& time) {
    const std::int64_t length_us = duration_ms_of(pour).value_or(0) * 1'000;
    if (const auto started_us = time.assignment_us()) {
        return *started_us + length_us;
    }
    // A clock that was never set is behind; one that is ahead says nothing.
    const bool behind = time.recorded_us && *time.recorded_us <= latest_or_now_us(time);
    return behind ? std::optional(*time.recorded_us + length_us) : std::nullopt;
}

std::optional<std::int64_t> duration_ms_of(const CleanPour& pour) {
    constexpr std::int64_t day_ms = 86'400'000;
    if (pour.duration_ms || !pour.start_us || !pour.end_us) {
        return pour.duration_ms;
    }
    const std::int64_t between_ms = (*pour.end_us - *pour.start_us) / 1'000;
    return between_ms >= 0 && between_ms <= day_ms ? std::optional(between_ms) : std::nullopt;
}

std::string short_id_of(const CleanPour& pour) {
    if (pour.short_id && !pour.short_id->empty() && pour.short_id->size() <= short_id_length) {
        return *pour.short_id;
    }
    return upper_case(pour.client_tx_id.substr(0, short_id_length));
}

}  // namespace tapline::settle
