#include "central/ops/rollback/withdrawn_prices.hpp"

#include <catch2/catch.hpp>

namespace tapline::change {

namespace {

using Withdrawn = std::vector<reconcile::WithdrawnPrice>;

struct PricedChange {
    Plan plan;
    std::vector<Event> events;

    void add(EventKind kind, const reconcile::PriceList& prices = {}) {
        Event& event = events.emplace_back();
        event.event = to_string(kind);
        event.at = "the event's time";
        event.data = Json::object();
        if (!prices.empty()) {
            event.data["prices"] = RecordedPrices{"the database's time", prices};
        }
    }

    void run(const reconcile::PriceList& before, const reconcile::PriceList& after) {
        add(EventKind::backup, before);
        add(EventKind::step);
        add(EventKind::left, after);
    }

    WithdrawnPrices undo(const reconcile::PriceList& before, const reconcile::PriceList& after) {
        add(EventKind::recovering, before);
        return find_withdrawn_prices(plan, events, {"the end", after});
    }
};

}  // namespace

TEST_CASE_METHOD(PricedChange, "WithdrawnPrices.PricesThatStaffSetLaterAreLeftOut") {
    run({{"a", 10}, {"b", 6}}, {{"a", 110}, {"b", 6}});
    const auto found = undo({{"a", 11}, {"b", 3}}, {{"a", 10}, {"b", 6}});
    CHECK(found.prices == Withdrawn{{"a", 110, 10}});
    CHECK(found.is_certain);
}

TEST_CASE_METHOD(PricedChange, "WithdrawnPrices.APriceThatStillAppliesIsLeftOut") {
    run({{"a", 10}}, {{"a", 5}});
    CHECK(undo({{"a", 5}}, {{"a", 5}}).prices.empty());
}

TEST_CASE_METHOD(PricedChange, "WithdrawnPrices.AResumedRunKeepsTheFirstPriceAsTheRightOne") {
    run({{"a", 10}}, {{"a", 1000}});
    run({{"a", 1000}}, {{"a", 12}});
    CHECK(undo({{"a", 12}}, {{"a", 10}}).prices == Withdrawn{{"a", 1000, 10}, {"a", 12, 10}});
}

TEST_CASE_METHOD(PricedChange, "WithdrawnPrices.AKegTappedAfterTheRunCounts") {
    run({{"a", 10}}, {{"a", 110}});
    CHECK(undo({{"b", 110}}, {{"b", 10}}).prices == Withdrawn{{"a", 110, 10}, {"b", 110, 10}});
}

TEST_CASE_METHOD(PricedChange, "WithdrawnPrices.ARecordWithoutPricesIsJudgedByItsRollback") {
    plan.backup_outside_hold = true;
    run({}, {});
    SECTION("a change that writes no rows isn't blamed") {
        CHECK(undo({{"a", 110}}, {{"a", 10}}).prices.empty());
    }
    SECTION("any other is suspected") {
        plan.writes["step"] = {"public.beverages"};
        const auto found = undo({{"a", 110}}, {{"a", 10}});
        CHECK(found.prices == Withdrawn{{"a", 110, 10}});
        CHECK(found.from == "the event's time");
        CHECK_FALSE(found.is_certain);
    }
}

}  // namespace tapline::change
