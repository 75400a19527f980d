#include "central/ops/rollback/withdrawn_prices.hpp"

#include <algorithm>

namespace tapline::change {

namespace {

/// Follows each item's price, and what it would be without the change.
class PriceTracker {
  public:
    void observe(const reconcile::PriceList& prices, bool by_change) {
        for (const auto& [item, cents] : prices) {
            Price& known = items_.try_emplace(item, Price{cents, cents}).first->second;
            if (known.actual_cents == cents) {
                continue;
            }
            known.actual_cents = cents;
            if (!by_change) {
                known.right_cents = cents;
            } else if (cents != known.right_cents) {
                set_by_change_.push_back({item, cents, known.right_cents});
            }
        }
    }

    /// `before` and `after` are the prices around the rollback.
    [[nodiscard]] std::vector<reconcile::WithdrawnPrice> withdrawn(
        const reconcile::PriceList& before, const reconcile::PriceList& after
    ) const {
        auto prices = set_by_change_;
        std::erase_if(prices, [&after](const reconcile::WithdrawnPrice& price) {
            return after.contains(price.item) &&
                   after.at(price.item) == price.wrong_cents_per_liter;
        });
        // A keg that was tapped after the run is known only from the rollback.
        for (const auto& [item, cents] : before) {
            const reconcile::WithdrawnPrice reverted{
                item, cents, after.contains(item) ? after.at(item) : cents};
            const auto is_alike = [&reverted](const reconcile::WithdrawnPrice& price) {
                return price.wrong_cents_per_liter == reverted.wrong_cents_per_liter &&
                       price.right_cents_per_liter == reverted.right_cents_per_liter;
            };
            if (std::ranges::any_of(prices, is_alike) &&
                std::ranges::count(prices, reverted) == 0) {
                prices.push_back(reverted);
            }
        }
        return prices;
    }

  private:
    struct Price {
        std::int64_t actual_cents = 0;
        std::int64_t right_cents = 0;
    };

    std::map<std::string, Price> items_;
    std::vector<reconcile::WithdrawnPrice> set_by_change_;
};

bool may_write_prices(const Plan& plan) {
    const auto writes_more_than_pours = [](const auto& step) {
        return step.second.size() > step.second.count("public.pours");
    };
    return !plan.backup_outside_hold || !plan.kept_in_hold.empty() ||
           std::ranges::any_of(plan.writes, writes_more_than_pours);
}

}  // namespace

std::optional<RecordedPrices> prices_in(const Json& event_data) {
    try {
        return event_data.at("prices").get<RecordedPrices>();
    } catch (const Json::exception&) {
        return std::nullopt;
    }
}

WithdrawnPrices find_withdrawn_prices(
    const Plan& plan, const std::vector<Event>& events, const RecordedPrices& restored
) {
    WithdrawnPrices found;
    found.until = restored.at;
    found.is_certain = plan.outside_hold.empty();
    PriceTracker tracker;
    reconcile::PriceList before_rollback;
    bool steps_ran = false;
    bool downgrade_changed_prices = false;
    for (const Event& event : events) {
        const EventKind kind = event.kind();
        if (kind == EventKind::step) {
            steps_ran = true;
            if (found.from.empty()) {
                // No earlier prices are recorded, so the restored ones stand in for them.
                found.from = event.at;
                found.is_certain = false;
                tracker.observe(restored.cents_per_liter, false);
            }
        }
        const auto prices = prices_in(event.data);
        if (!prices || kind == EventKind::recovered) {
            continue;
        }
        if (found.from.empty()) {
            found.from = prices->at;
        }
        found.is_certain = found.is_certain && (!steps_ran || kind == EventKind::left);
        tracker.observe(prices->cents_per_liter, steps_ran);
        steps_ran = false;
        if (kind == EventKind::recovering) {
            before_rollback = prices->cents_per_liter;
            downgrade_changed_prices = read_rollback(event).way == RollbackMethod::downgrade &&
                                       before_rollback != restored.cents_per_liter;
        }
    }
    if (found.is_certain || downgrade_changed_prices || may_write_prices(plan)) {
        found.prices = tracker.withdrawn(before_rollback, restored.cents_per_liter);
    }
    return found;
}

}  // namespace tapline::change
