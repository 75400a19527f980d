#include "central/ingest/settle/times/history.hpp"

#include <algorithm>
#include <iterator>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

namespace {

// $1 cards, $2 taps, $3 the two ends of an interval, $4 limit. Assuming that no transaction lasts a
// day lets the primary keys serve, and keeps an entry that somebody has backdated by hand from
// casting doubt on all pours since.
constexpr pg::Statement find_history_entries{"settle_history", R"sql(
SELECT h.card_uid, h.tap_id, (extract(epoch FROM h.changed_at) * 1000000)::bigint,
    (extract(epoch FROM CASE WHEN h.visible_at BETWEEN h.changed_at AND h.changed_at + interval '24 hours'
        THEN h.visible_at ELSE h.changed_at END) * 1000000)::bigint,
    (h.old_price * 100)::bigint, (h.new_price * 100)::bigint
FROM (
    SELECT card_uid, NULL::int AS tap_id, changed_at, visible_at, NULL::numeric AS old_price, NULL::numeric AS new_price
    FROM tapline.card_guest_history WHERE card_uid = ANY ($1::text[])
    UNION ALL
    SELECT NULL, tap_id, changed_at, visible_at, NULL, NULL FROM tapline.tap_keg_history WHERE tap_id = ANY ($2::int[])
    UNION ALL
    SELECT NULL, NULL, changed_at, visible_at, nullif(old_price_per_liter, 'NaN'), nullif(new_price_per_liter, 'NaN')
    FROM tapline.price_history) h
WHERE h.changed_at BETWEEN ($3::timestamptz[])[1] - interval '24 hours' AND ($3::timestamptz[])[2]
    AND greatest(h.changed_at, h.visible_at) > ($3::timestamptz[])[1]
ORDER BY h.changed_at DESC LIMIT $4::int
)sql"};

struct HistoryEntry {
    std::optional<std::string> card_uid;
    std::optional<std::int64_t> tap_id;
    std::int64_t changed_us = 0;
    std::int64_t visible_us = 0;
    std::optional<std::int64_t> old_cents_per_liter;
    std::optional<std::int64_t> new_cents_per_liter;
};

/// The columns of the section `visit times`.
struct VisitTimes {
    std::string card_uid;
    std::optional<std::int64_t> opened_us;
    std::optional<std::int64_t> closed_us;
};

std::optional<std::int64_t> keg_price(const Facts& facts) {
    return facts.keg ? std::optional(facts.keg->price_cents_per_liter) : std::nullopt;
}

}  // namespace

History::History(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<PourScope>& pours,
    const std::function<void()>& queue_more
)
    : session_(session), rules_(rules), has_own_rules_(bar::built_in_text(rules.name).empty()) {
    const auto extend = [](Interval& hull, const Interval& interval) {
        hull = {
            std::min(hull.from_us, interval.from_us), std::max(hull.until_us, interval.until_us)};
    };
    SinceByCard cards;
    std::map<std::int64_t, PourScope> taps;
    Interval all = pours.front().interval;
    for (const PourScope& pour : pours) {
        std::int64_t& since_us = cards.try_emplace(pour.card_uid, INT64_MAX).first->second;
        since_us = std::min(since_us, pour.interval.from_us);
        extend(taps.try_emplace(pour.tap_id, pour).first->second.interval, pour.interval);
        extend(all, pour.interval);
        by_tap_.try_emplace(pour.tap_id);
    }
    const pg::Pending entries = queue_entries(cards, all);
    const pg::Pending visits = queue_visits(cards);
    queue_more();
    const Changes prices = add_entries(entries.get());
    add_visits(visits.get());
    for (const auto& [tap_id, tap] : taps) {
        add_prices(tap, prices);
    }
}

pg::Pending History::queue_entries(const SinceByCard& cards, const Interval& interval) {
    pg::ArrayBuilder card_uids, tap_ids, ends;
    for (const auto& [card_uid, since_us] : cards) {
        card_uids.text(card_uid);
    }
    for (const auto& [tap_id, changes] : by_tap_) {
        tap_ids.integer(tap_id);
    }
    ends.timestamp_us(std::max<std::int64_t>(interval.from_us, 0));
    ends.timestamp_us(interval.until_us);
    return pg::enqueue(
        session_, find_history_entries, card_uids, tap_ids, ends, max_history_entries
    );
}

History::Changes History::add_entries(const pg::Result& found) {
    const auto entries = pg::decode_all<HistoryEntry>(found);
    if (std::ssize(entries) == max_history_entries) {
        complete_from_us_ = entries.back().visible_us;
    }
    Changes prices;
    for (const HistoryEntry& entry : entries) {
        if (entry.card_uid) {
            by_card_[*entry.card_uid].push_back(
                {ChangeKind::payer, entry.changed_us, entry.visible_us}
            );
        } else if (entry.tap_id) {
            by_tap_[*entry.tap_id].push_back({ChangeKind::keg, entry.changed_us, entry.visible_us});
        } else {
            prices.push_back(
                {ChangeKind::price,
                 entry.changed_us,
                 entry.visible_us,
                 entry.old_cents_per_liter,
                 entry.new_cents_per_liter}
            );
        }
    }
    return prices;
}

pg::Pending History::queue_visits(const SinceByCard& cards) {
    if (rules_.visit_times.empty()) {
        return {};
    }
    pg::ArrayBuilder card_uids, since;
    for (const auto& [card_uid, since_us] : cards) {
        card_uids.text(card_uid);
        since.timestamp_us(std::max<std::int64_t>(since_us, 0));
    }
    return pg::enqueue(session_, rules_.visit_times, card_uids, since);
}

void History::add_visits(const pg::Result& visits) {
    if (!rules_.visit_times.empty() && visits.columns() != pg::column_count<VisitTimes>) {
        bar::refuse_text(rules_.visit_times, "it gives another number of columns");
    }
    for (const VisitTimes& visit : pg::decode_all<VisitTimes>(visits)) {
        for (const auto& at_us : {visit.opened_us, visit.closed_us}) {
            if (at_us > 0) {
                by_card_[visit.card_uid].push_back({ChangeKind::payer, *at_us, *at_us});
            }
        }
    }
}

/// Only the rules know which beer a tap had. Of many changes, those that leave the tap's price
/// alone are therefore found once per tap, instead of once per pour.
void History::add_prices(const PourScope& tap, const Changes& prices) {
    constexpr std::size_t few_changes = 4;
    Changes& kept = by_tap_[tap.tap_id];
    Changes tested;
    std::vector<Probe> probes;
    for (const HistoryChange& change : prices) {
        if (!change.affects(tap.interval)) {
            continue;
        }
        // The beer may have come on the tap during a long transaction. Keg changes from before the
        // first pour weren't read.
        const auto is_keg_change = [&change](const HistoryChange& other) {
            return other.kind == ChangeKind::keg &&
                   other.affects({change.changed_us, change.visible_us});
        };
        if (prices.size() <= few_changes || change.changed_us <= tap.interval.from_us ||
            std::ranges::any_of(kept, is_keg_change)) {
            kept.push_back(change);
            continue;
        }
        tested.push_back(change);
        probes.push_back({tap.card_uid, tap.tap_id, change.changed_us - 1});
        probes.push_back({tap.card_uid, tap.tap_id, change.changed_us});
    }
    const auto facts = probe_facts(session_, rules_, probes);
    for (std::size_t i = 0; i < tested.size(); ++i) {
        if (keg_price(facts[2 * i]) != keg_price(facts[2 * i + 1])) {
            kept.push_back(tested[i]);
        }
    }
}

Timeline History::timeline(const PourScope& pour) const {
    Changes changes;
    const auto affects = [&pour](const HistoryChange& change) {
        return change.affects(pour.interval);
    };
    std::ranges::copy_if(by_tap_.at(pour.tap_id), std::back_inserter(changes), affects);
    if (const auto card = by_card_.find(pour.card_uid); card != by_card_.end()) {
        std::ranges::copy_if(card->second, std::back_inserter(changes), affects);
    }
    const bool is_long = pour.interval.from_us < pour.interval.until_us - clocks_differ_us;
    return {pour.interval, std::move(changes), complete_from_us_, has_own_rules_ && is_long};
}

}  // namespace tapline::settle
