// What people do in a storm: guests pour, and staff hand out cards, swap kegs, change prices and
// look after the quarantine.
#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "central/ingest/hold/hold.hpp"
#include "tests/sim/storm.hpp"

namespace tapline::test {

namespace {

constexpr int pours_per_handover = 10;
constexpr int pours_per_keg = 100;
constexpr int pours_per_price = 200;
/// Even a short storm has so many changes of each kind.
constexpr int fewest_changes = 15;
constexpr int tries_per_guest = 8;
/// The agent polls its journal at this interval.
constexpr int poll_period_ms = 250;
/// In so many pours of a thousand, a slow SD card makes the tap hold the write lock for a moment.
constexpr int slow_commits = 30;

constexpr std::array<const char*, 3> change_names{"holder", "keg", "price"};

}  // namespace

void Storm::plan_people() {
    for (int i = 0; i < options_.pours; ++i) {
        auto& device = *devices_[static_cast<std::size_t>(i % options_.devices)];
        at_any_time(1, [this, &device] { start_pour(device, tries_per_guest); });
    }
    const auto one_in = [this](int pours) {
        return std::max(fewest_changes, options_.pours / pours);
    };
    at_any_time(one_in(pours_per_handover), [this] { hand_over_card(); });
    at_any_time(one_in(pours_per_keg), [this] {
        replace({BarChange::Kind::keg, pick(options_.devices), bar_.new_keg()});
    });
    at_any_time(one_in(pours_per_price), [this] {
        // Chance alone would seldom put a change close to the start of a pour.
        if (pick(3) == 1) {
            reprice_next_pour_ = true;
        } else {
            reprice(pick(bar_.beers()));
        }
    });
    at_any_time(4, [this] { review_quarantine(); });
}

void Storm::start_pour(Device& device, int tries) {
    // Most guests stay with one tap.
    const int regular = (device.number() - 1) * StormBar::cards_per_tap;
    const int card = pick(4) == 1 ? pick(bar_.cards()) : regular + pick(StormBar::cards_per_tap);
    const bool ready = device.has_power() && !device.pouring();
    auto pour = ready ? bar_.open_valve(device.number(), card) : std::nullopt;
    if (!pour) {
        if (tries > 1) {
            after(up_to_ms(20'000), [this, &device, tries] { start_pour(device, tries - 1); });
        }
        return;
    }
    const int count = ++poured_[static_cast<std::size_t>(device.number() - 1)];
    pour->id = id_of(device.number() * 100'000 + count);
    pour->volume_ml = between(0, 900);
    pour->duration_ms = between(2'000, 8'000);
    pour->started_by_device = device.clock.now_utc();
    if (std::exchange(reprice_next_pour_, false)) {
        after(up_to_ms(200), [this, keg = pour->keg] { reprice(bar_.beer_in(keg)); });
    }
    // The tap's program needs a moment between measuring the duration and its INSERT.
    const auto until_insert = std::chrono::milliseconds(pour->duration_ms) + up_to_ms(50);
    after(until_insert, [this, &device, done = *pour, boot = device.clock.boots()] {
        bar_.close_valve(done);
        if (device.has_power() && device.clock.boots() == boot) {
            record_pour(device, done);
        }
    });
}

void Storm::record_pour(Device& device, const PourTry& pour) {
    if (!device.agent_runs()) {
        log_.fault(device.number(), "pour without an agent");
    }
    const auto noticed = up_to_ms(poll_period_ms);
    if (pick(1'000) > slow_commits) {
        device.pour(pour);
        after(noticed, [&device] { device.wake(); });
    } else if (device.begin_pour(pour)) {
        after(up_to_ms(400), [this, &device, noticed] {
            device.end_pour();
            after(noticed, [&device] { device.wake(); });
        });
    }
    if (options_.backend_fallback) {
        after(up_to_ms(2'500), [this, &device, pour] { offer_pour(device, pour); });
    }
}

/// It offers more than the endpoint does: also during a hold, and while earlier pours wait.
void Storm::offer_pour(Device& device, const PourTry& pour) {
    if (device.has_power() && ledger_.is_promised(pour.id) && !device.drained()) {
        const bool refuses = pick(50) == 1;
        if (bar_.sync(pour, refuses)) {
            log_.fault(
                device.number(), refuses ? "refused by the backend" : "booked by the backend"
            );
        }
    }
}

void Storm::hand_over_card() {
    const int card = pick(bar_.cards());
    const int guest = card + bar_.cards() * (pick(StormBar::guests_per_card) - 1);
    if (pick(2) == 1) {
        replace({BarChange::Kind::holder, card, guest});
    } else {
        change_bar({BarChange::Kind::holder, card, guest});
    }
}

void Storm::reprice(int beer) {
    // Taps round up to whole cents per ml, so they can't tell some of these prices apart.
    change_bar({BarChange::Kind::price, beer, 44'000 + pick(5'000)});
}

void Storm::replace(const BarChange& change) {
    if (bar_.apply({change.kind, change.subject, 0})) {
        const char* name = change_names.at(static_cast<std::size_t>(change.kind));
        log_.note(0, fmt::format("{} of {} removed", name, change.subject));
        after(up_to_ms(60'000), [this, change] { change_bar(change); });
    }
}

void Storm::change_bar(const BarChange& change) {
    if (options_.faults && pick(8) == 1 && bar_.begin(change)) {
        log_.fault(0, "long transaction");
        after(up_to_ms(90'000), [this] { bar_.commit_oldest(); });
    } else if (!bar_.apply(change)) {
        after(up_to_ms(60'000), [this, change] { change_bar(change); });
        return;
    }
    const char* name = change_names.at(static_cast<std::size_t>(change.kind));
    log_.note(0, fmt::format("{} of {} is {}", name, change.subject, change.value));
}

void Storm::review_quarantine() {
    if (bar_.is_open() && !hold::current(central_.session())) {
        log_.note(0, "quarantine reviewed");
        oracle_.resolve_waiting(central_.session());
    }
}

}  // namespace tapline::test
