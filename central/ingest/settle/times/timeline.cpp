#include "central/ingest/settle/times/timeline.hpp"

#include <algorithm>
#include <utility>

#include "central/ingest/settle/core/clock_offset.hpp"

namespace tapline::settle {

namespace {

/// Each of several overlapping transactions can double the stretches.
constexpr std::size_t max_stretches = 4 * max_changes_per_pour;

/// Returns `facts` as they would be without `change`; `before` are those just before it.
Facts without_change(Facts facts, const HistoryChange& change, const Facts& before) {
    if (change.kind == ChangeKind::payer) {
        return with_payer_of(std::move(facts), before);
    }
    const bool same_keg = facts.keg && before.keg && facts.keg->keg_id == before.keg->keg_id;
    if (change.kind == ChangeKind::keg || same_keg) {
        facts.keg = before.keg;
    } else if (facts.keg && facts.keg->price_cents_per_liter == change.new_cents_per_liter) {
        // The keg came on meanwhile, so only its price suggests that the change is about its beer.
        std::int64_t& price = facts.keg->price_cents_per_liter;
        price = change.old_cents_per_liter.value_or(price);
    }
    return facts;
}

void add_stretches_before_commit(
    std::vector<Stretch>& stretches, const HistoryChange& change, const Facts& before
) {
    const Interval uncommitted{change.changed_us, change.visible_us - 1};
    for (std::size_t i = 0, count = stretches.size(); i < count; ++i) {
        const Interval whole = stretches[i].interval;
        if (!whole.overlaps(uncommitted)) {
            continue;
        }
        if (stretches.size() >= max_stretches) {
            stretches[i].is_unexamined = true;
            continue;
        }
        const Interval shared{
            std::max(whole.from_us, uncommitted.from_us),
            std::min(whole.until_us, uncommitted.until_us)};
        stretches.push_back({shared, without_change(stretches[i].facts, change, before)});
    }
}

}  // namespace

Facts with_payer_of(Facts facts, const Facts& other) {
    facts.holder = other.holder;
    facts.visit_id = other.visit_id;
    facts.card_status = other.card_status;
    return facts;
}

Timeline::Timeline(
    Interval interval,
    std::vector<HistoryChange> changes,
    std::int64_t complete_from_us,
    bool checks_start
)
    : interval_(interval),
      changes_(std::move(changes)),
      complete_from_us_(complete_from_us),
      checks_start_(checks_start && interval.from_us != no_lower_bound) {
    std::ranges::sort(changes_, {}, &HistoryChange::changed_us);
    if (changes_.size() > max_changes_per_pour) {
        const auto kept = changes_.end() - static_cast<std::ptrdiff_t>(max_changes_per_pour);
        for (auto dropped = changes_.begin(); dropped != kept; ++dropped) {
            complete_from_us_ = std::max(complete_from_us_, dropped->visible_us);
        }
        changes_.erase(changes_.begin(), kept);
    }
}

std::vector<std::int64_t> Timeline::probe_times() const {
    if (changes_.empty() && !checks_start_ && complete_from_us_ <= interval_.from_us) {
        return {};
    }
    std::vector<std::int64_t> times{interval_.until_us};
    for (const HistoryChange& change : changes_) {
        times.push_back(change.changed_us - 1);
    }
    if (checks_start_) {
        times.push_back(interval_.from_us);
    }
    return times;
}

std::vector<Stretch> Timeline::stretches(const FactsAt& facts_at) const {
    std::vector<Stretch> stretches;
    std::int64_t from_us = interval_.from_us;
    // A stretch is probed at its end, because the rules let a visit linger after it has closed.
    const auto add_until = [&](std::int64_t until_us) {
        if (until_us >= from_us) {
            stretches.push_back(
                {{from_us, until_us}, facts_at(until_us), from_us < complete_from_us_}
            );
            from_us = until_us + 1;
        }
    };
    for (const HistoryChange& change : changes_) {
        add_until(change.changed_us - 1);
    }
    add_until(interval_.until_us);
    if (checks_start_) {
        stretches.insert(
            stretches.begin(), Stretch{stretches.front().interval, facts_at(interval_.from_us)}
        );
    }
    for (const HistoryChange& change : changes_) {
        // Both sides of a short transaction within the interval are there already.
        if (change.changed_us <= interval_.from_us ||
            change.visible_us - change.changed_us > clock_margin_us) {
            add_stretches_before_commit(stretches, change, facts_at(change.changed_us - 1));
        }
    }
    std::ranges::stable_sort(stretches, {}, [](const Stretch& stretch) {
        return stretch.interval.until_us;
    });
    return stretches;
}

}  // namespace tapline::settle
