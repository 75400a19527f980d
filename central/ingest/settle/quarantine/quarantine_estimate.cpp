#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"

#include <set>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/recovery/resend.hpp"
#include "central/ingest/settle/times/history.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

/// A resent pour keeps its first price, whichever keg the restored tap has.
std::optional<std::int64_t> find_first_amount(
    pg::Session& session, const WaitingRow& item, const CleanPour& pour
) {
    const CheckedPour checked = pour;
    SettleRow row = settle_row_of(item, checked, item.time);
    recall_resend(session, row, true);
    const auto price = row.given.price_cents_per_liter;
    if (!price) {
        return std::nullopt;
    }
    return row.given.amount_cents.value_or(amount_cents(pour.volume_ml, *price));
}

}  // namespace

CheckedPour pour_without_card(
    const WaitingRow& item,
    std::optional<std::int64_t> tap_id,
    std::optional<std::int64_t> volume_ml
) {
    Override instead;
    instead.card_uid = "0";
    instead.tap_id = tap_id;
    instead.volume_ml = volume_ml;
    return repaired_pour(item, instead);
}

PourScope scope_of(const WaitingRow& item, const CleanPour& pour) {
    const PourTime& time = item.time;
    const Interval interval =
        time.latest_us ? Interval{time.earliest_us.value_or(no_lower_bound), *time.latest_us}
                       : Interval{time.poured_us, time.poured_us};
    return {pour.card_uid, pour.tap_id, interval};
}

std::vector<Keg> possible_kegs(
    pg::Session& session, const WaitingRow& item, const CleanPour& pour
) {
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    const PourScope scope = scope_of(item, pour);
    std::vector<Probe> probes{{pour.card_uid, pour.tap_id, scope.interval.until_us}};
    std::vector<Facts> answers;
    bar::with_settings(session, [&] {
        for (const std::int64_t at_us :
             History(session, rules, {scope}).timeline(scope).probe_times()) {
            probes.push_back({pour.card_uid, pour.tap_id, at_us});
        }
        answers = probe_facts(session, rules, probes);
    });
    std::vector<Keg> kegs;
    for (const Facts& facts : answers) {
        if (facts.keg) {
            kegs.push_back(*facts.keg);
        }
    }
    return kegs;
}

ChargeEstimate estimate_charge(pg::Session& session, std::int64_t id, const OperatorWord& word) {
    ChargeEstimate estimate;
    const auto item = find_waiting_row(session, id);
    if (!item) {
        return estimate;
    }
    estimate.poured_us = item->time.corrected_us;
    const auto pour = pour_without_card(*item, std::nullopt, std::nullopt);
    if (!pour) {
        return estimate;
    }
    estimate.volume_ml = pour->volume_ml;
    estimate.candidates = candidates_of(session, id, word);
    std::set<std::int64_t> amounts;
    for (const Candidate& candidate : estimate.candidates) {
        amounts.insert(candidate.amount_cents);
    }
    if (const auto first = find_first_amount(session, *item, *pour); first && amounts.empty()) {
        amounts.insert(*first);
    } else if (amounts.empty() && word.price_from_journal && pour->price_cents) {
        amounts.insert(*pour->price_cents);
    } else if (amounts.empty() && item->code != history_missing_code) {
        for (const Keg& keg : possible_kegs(session, *item, *pour)) {
            amounts.insert(amount_cents(pour->volume_ml, keg.price_cents_per_liter));
        }
    }
    estimate.amounts_cents.assign(amounts.begin(), amounts.end());
    return estimate;
}

ChargeEstimate try_estimate_charge(
    pg::Session& session, std::int64_t id, const OperatorWord& word
) {
    try {
        // A migration that locks the bar's tables must not block the listing.
        const pg::Transaction reading(
            session,
            "SET TRANSACTION READ ONLY; SET LOCAL lock_timeout = '50ms'; SET LOCAL jit = off"
        );
        return estimate_charge(session, id, word);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return {};
    }
}

std::string current_card_holder(pg::Session& session, const std::string& card_uid) {
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    // Without a time, the rules would take the card's last visit, even if it has ended.
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    std::optional<Holder> holder;
    bar::with_settings(session, [&] {
        holder = probe_facts(session, rules, {{card_uid, 0, now.count()}}).front().holder;
    });
    return holder ? holder->guest_id : "";
}

}  // namespace tapline::settle
