#include "tests/sim/storm_bar.hpp"

#include <algorithm>
#include <string>

#include "tests/pg/ingest/later_bar.hpp"
#include "tests/sim/database_clock.hpp"
#include "tests/sim/sim_bar.hpp"

namespace tapline::test {

namespace {

constexpr int first_price_cents_per_liter = 45'000;
constexpr std::size_t max_open_transactions = 8;

constexpr pg::Statement insert_keg{"sim_insert_keg", R"sql(
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
VALUES ($1::uuid, $2::uuid, $3::int, $3::int, 100, 'full') ON CONFLICT DO NOTHING
)sql"};

constexpr pg::Statement update_keg{"sim_update_keg", R"sql(
WITH marked AS (
    UPDATE kegs SET status = CASE keg_id WHEN $2::uuid THEN 'in_use' ELSE 'full' END
    WHERE keg_id IN ($2::uuid, (SELECT keg_id FROM taps WHERE tap_id = $1::int)))
UPDATE taps SET keg_id = $2::uuid, status = CASE WHEN $2::uuid IS NULL THEN 'locked' ELSE 'active' END
WHERE tap_id = $1::int AND keg_id IS DISTINCT FROM $2::uuid
)sql"};

constexpr pg::Statement update_price{"sim_update_price", R"sql(
UPDATE beverages SET sell_price_per_liter = 0.01 * $2::int
WHERE beverage_id = $1::uuid AND sell_price_per_liter <> 0.01 * $2::int
)sql"};

constexpr pg::Statement update_holder{"sim_update_holder", R"sql(
UPDATE cards SET guest_id = $2::uuid, status = CASE WHEN $2::uuid IS NULL THEN 'inactive' ELSE 'active' END
WHERE card_uid = $1 AND guest_id IS DISTINCT FROM $2::uuid
)sql"};

constexpr pg::Statement find_visit{"sim_find_visit", R"sql(
SELECT v.guest_id, EXISTS (SELECT FROM pours p WHERE p.visit_id = v.visit_id AND p.sync_status = 'pending_sync')
FROM visits v WHERE v.card_uid = $1 AND v.status = 'active'
)sql"};

constexpr pg::Statement find_locked_visit{"sim_find_locked_visit", R"sql(
SELECT visit_id FROM visits WHERE card_uid = $1 AND status = 'active' AND active_tap_id = $2::int
)sql"};

constexpr pg::Statement close_visit{"sim_close_visit", R"sql(
WITH returned AS (UPDATE cards SET status = 'returned_to_pool' WHERE card_uid = $1::text),
freed AS (
    UPDATE taps t SET status = 'active' FROM visits v
    WHERE v.card_uid = $1::text AND v.status = 'active' AND t.tap_id = v.active_tap_id AND t.status = 'processing_sync')
UPDATE visits SET status = 'closed', operational_status = 'closed_ok', closed_at = now(), active_tap_id = NULL, lock_set_at = NULL
WHERE card_uid = $1::text AND status = 'active'
)sql"};

constexpr pg::Statement open_visit{"sim_open_visit", R"sql(
WITH issued AS (UPDATE cards SET status = 'assigned_to_visit' WHERE card_uid = $1::text)
INSERT INTO visits (visit_id, guest_id, card_uid, status) VALUES ($3::uuid, $2::uuid, $1::text, 'active')
)sql"};

// A visit that is locked at another tap is refused. A second authorisation at the same tap renews
// the lock and the price of the pending row, but neither its keg nor its times.
constexpr pg::Statement authorise_pour{"sim_authorise_pour", R"sql(
WITH locked AS (
    UPDATE visits SET active_tap_id = $2::int, lock_set_at = now()
    WHERE card_uid = $1::text AND status = 'active' AND coalesce(active_tap_id, $2::int) = $2::int RETURNING visit_id, guest_id),
busy AS (UPDATE taps SET status = 'processing_sync' FROM locked WHERE tap_id = $2::int AND status = 'active'),
reused AS (
    UPDATE pours p SET price_per_ml_at_pour = 0.00001 * $3::int FROM locked l
    WHERE p.visit_id = l.visit_id AND p.tap_id = $2::int AND p.sync_status = 'pending_sync' RETURNING 1),
inserted AS (
    INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, visit_id, volume_ml, amount_charged,
        price_per_ml_at_pour, poured_at, authorized_at, sync_status, is_manual_reconcile)
    SELECT $4::uuid, concat_ws(':', 'pending-sync', l.visit_id, t.tap_id, right($4::uuid::text, 8)), l.guest_id, $1::text,
        t.tap_id, t.keg_id, l.visit_id, 0, 0, 0.00001 * $3::int, now(), now(), 'pending_sync', false
    FROM locked l, taps t WHERE t.tap_id = $2::int AND NOT EXISTS (SELECT FROM reused))
SELECT 1 FROM locked
)sql"};

std::string beer_id(int number) {
    return uuid(3, number);
}

std::optional<std::string> key_or_null(int number, std::string (*key)(int)) {
    return number == 0 ? std::nullopt : std::optional(key(number));
}

/// The backend authorises a price per ml with four decimals, rounded half to even.
std::int64_t as_authorised(std::int64_t cents_per_liter) {
    const std::int64_t tens = cents_per_liter / 10;
    const std::int64_t rest = cents_per_liter % 10;
    return 10 * (rest > 5 || (rest == 5 && tens % 2 == 1) ? tens + 1 : tens);
}

}  // namespace

StormBar::StormBar(StormCentral& central, const Clock& clock, BarRevision revision, int taps)
    : central_(central), clock_(clock), revision_(revision), taps_(taps), kegs_(taps) {
    // The database's clock isn't set yet, so all this happens long before the storm.
    auto session = central_.connect();
    if (revision_ == BarRevision::r0016) {
        raise_bar(session, "0016");
    }
    furnish(session);
    for (const auto& [key, fact] : facts_) {
        write(session, {key.first, key.second, fact.value});
    }
}

void StormBar::furnish(pg::Session& session) {
    Bar bar(session);
    for (int beer = 1; beer <= beers(); ++beer) {
        const int price = first_price_cents_per_liter + 500 * beer;
        facts_[{Kind::price, beer}].value = price;
        session.query(
            "INSERT INTO beverages (beverage_id, name, sell_price_per_liter)"
            " VALUES ($1::uuid, $1::uuid, 0.01 * $2::int)",
            beer_id(beer),
            price
        );
    }
    for (int tap = 1; tap <= taps_; ++tap) {
        bar.tap(tap, std::nullopt);
        facts_[{Kind::keg, tap}].value = tap;
    }
    for (int guest = 1; guest <= cards() * guests_per_card; ++guest) {
        bar.guest(guest, start_balance_cents);
    }
    for (int card = 1; card <= cards(); ++card) {
        bar.card(sim_card_uid(card), std::nullopt);
        facts_[{Kind::holder, card}].value = card;
    }
}

void StormBar::add_kegs(pg::Session& session, int first, int last) const {
    for (int keg = std::max(first, 1); keg <= last; ++keg) {
        session.exec(insert_keg, keg_id(keg), beer_id(beer_in(keg)), start_volume_ml);
    }
}

std::optional<PourTry> StormBar::open_valve(int tap, int card) {
    Fact& holder = facts_.at({Kind::holder, card});
    Fact& keg = facts_.at({Kind::keg, tap});
    if (!open_ || holder.value == 0 || holder.pouring || keg.value == 0 || keg.pouring) {
        return std::nullopt;
    }
    if (!holder.entered) {
        holder.entered = write(central_.session(), {Kind::holder, card, holder.value});
        if (!holder.entered) {
            return std::nullopt;
        }
        holder.entries.push_back(clock_.now_utc());
    }
    PourTry pour;
    pour.device = tap;
    pour.card = card;
    pour.guest = holder.value;
    pour.keg = keg.value;
    pour.started = clock_.now_utc();
    pour.cents_per_liter = facts_.at({Kind::price, beer_in(keg.value)}).value;
    if (revision_ == BarRevision::r0016) {
        pour.tap_cents_per_liter = (pour.cents_per_liter + 999) / 1'000 * 1'000;
        pour.cents_per_liter = as_authorised(pour.cents_per_liter);
        const auto allowed = central_.session().exec(
            authorise_pour, sim_card_uid(card), tap, pour.cents_per_liter, uuid(6, ++next_key_)
        );
        if (allowed.empty()) {
            return std::nullopt;
        }
    }
    last_authorised_[{tap, card}] = pour.started;
    holder.pouring = keg.pouring = true;
    return pour;
}

void StormBar::close_valve(const PourTry& pour) {
    facts_.at({Kind::holder, pour.card}).pouring = false;
    facts_.at({Kind::keg, pour.device}).pouring = false;
}

bool StormBar::sync(const PourTry& pour, bool refuses) {
    if (!open_ || last_authorised_.at({pour.device, pour.card}) != pour.started) {
        return false;
    }
    pg::Session& session = central_.session();
    const pg::Result visit = session.exec(find_locked_visit, sim_card_uid(pour.card), pour.device);
    const bool is_stored =
        !visit.empty() &&
        sync_pour(
            session, std::string(visit[0].text(0)), "now", {pour.id, pour.volume_ml, refuses}
        );
    if (is_stored && !refuses) {
        booked_.insert(pour.id);
    }
    return is_stored;
}

bool StormBar::may_change(const BarChange& change) const {
    const Fact& fact = facts_.at({change.kind, change.subject});
    return open_ && !fact.pouring && !fact.locked;
}

bool StormBar::write(pg::Session& session, const BarChange& change) {
    switch (change.kind) {
        case Kind::holder:
            if (revision_ == BarRevision::r0016) {
                return write_visit(session, change);
            }
            session.exec(
                update_holder, sim_card_uid(change.subject), key_or_null(change.value, guest_id)
            );
            break;
        case Kind::keg:
            add_kegs(session, change.value, change.value);
            session.exec(update_keg, change.subject, key_or_null(change.value, keg_id));
            break;
        case Kind::price:
            session.exec(update_price, beer_id(change.subject), change.value);
            break;
    }
    return true;
}

bool StormBar::write_visit(pg::Session& session, const BarChange& change) {
    const std::string card = sim_card_uid(change.subject);
    for (const auto visit : session.exec(find_visit, card)) {
        if (visit.text(0) == guest_id(change.value)) {
            return true;
        }
        if (visit.boolean(1)) {
            return false;  // the backend closes no visit that has a pending row
        }
        session.exec(close_visit, card);
    }
    if (change.value != 0) {
        session.exec(open_visit, card, guest_id(change.value), visit_id(++next_key_));
    }
    return true;
}

void StormBar::make_true(const BarChange& change) {
    Fact& fact = facts_.at({change.kind, change.subject});
    if (std::exchange(fact.value, change.value) != change.value) {
        fact.changes.push_back(clock_.now_utc());
    }
    if (change.value != 0) {
        fact.entries.push_back(clock_.now_utc());
    }
    fact.locked = false;
    fact.entered = true;
}

bool StormBar::apply(const BarChange& change) {
    if (!may_change(change) || !write(central_.session(), change)) {
        return false;
    }
    make_true(change);
    return true;
}

bool StormBar::begin(const BarChange& change) {
    // Settling would wait for the lock on a tap or a visit, and it would do so in real time.
    const bool blocks = change.kind == Kind::keg ||
                        (change.kind == Kind::holder && revision_ == BarRevision::r0016);
    if (blocks || !may_change(change) || uncommitted_.size() >= max_open_transactions) {
        return false;
    }
    central_.update_database_time();
    uncommitted_.push_back({change, central_.connect()});
    begin_long_transaction(uncommitted_.back().session);
    write(uncommitted_.back().session, change);
    facts_.at({change.kind, change.subject}).locked = true;
    return true;
}

void StormBar::commit_oldest() {
    if (uncommitted_.empty()) {
        return;
    }
    central_.update_database_time();
    uncommitted_.front().session.run("COMMIT");
    make_true(uncommitted_.front().change);
    uncommitted_.pop_front();
}

void StormBar::commit_all() {
    while (!uncommitted_.empty()) {
        commit_oldest();
    }
}

void StormBar::lose_since(UtcTime backup_time) {
    lost_.emplace_back(backup_time, clock_.now_utc());
    open_ = false;
}

void StormBar::reopen() {
    if (std::exchange(open_, true)) {
        return;
    }
    pg::Session& session = central_.session();
    add_kegs(session, 1, kegs_);
    for (auto& [key, fact] : facts_) {
        fact.entered = write(session, {key.first, key.second, fact.value});
    }
}

bool StormBar::changed_within(const PourTry& pour, UtcTime from, UtcTime until) const {
    const auto changed = [&](Kind kind, int subject) {
        const auto& times = facts_.at({kind, subject}).changes;
        const auto next = std::lower_bound(times.begin(), times.end(), from);
        return next != times.end() && *next <= until;
    };
    return changed(Kind::holder, pour.card) || changed(Kind::keg, pour.device) ||
           changed(Kind::price, beer_in(pour.keg));
}

settle::GapAnswers StormBar::answers_for(const settle::GapReview& review) const {
    constexpr std::int64_t second_us = 1'000'000;
    settle::GapAnswers answers{{}, {}, "simulation"};
    answers.times.resize(review.changes.size());
    for (const auto& [name, fact] : facts_) {
        const auto [kind, number] = name;
        const settle::Lapse part =
            kind == Kind::holder ? settle::Lapse{"cards", sim_card_uid(number)}
            : kind == Kind::keg  ? settle::Lapse{"kegs", std::to_string(number)}
                                 : settle::Lapse{"prices", beer_id(number)};
        std::vector<std::int64_t> happened_us;
        for (const UtcTime time : fact.entries) {
            if (const std::chrono::microseconds at = time.time_since_epoch();
                at.count() >= review.period.from_us) {
                happened_us.push_back(at.count());
            }
        }
        std::vector<std::size_t> entered;
        for (std::size_t i = 0; i < review.changes.size(); ++i) {
            if (review.changes[i].subject == part.subject && review.changes[i].key == part.key) {
                entered.push_back(i);
            }
        }
        if (happened_us.size() != 1 || entered.size() != 1) {
            if (!happened_us.empty() || !entered.empty()) {
                answers.unknown.push_back({part.subject, kind == Kind::price ? "" : part.key});
            }
        } else if (happened_us[0] + 1 < review.changes[entered[0]].entered_us) {
            answers.times[entered[0]] = {happened_us[0] - second_us, happened_us[0] + second_us};
        }
    }
    return answers;
}

bool StormBar::is_lost(UtcTime time) const {
    return std::any_of(lost_.begin(), lost_.end(), [time](const auto& period) {
        return period.first <= time && time <= period.second;
    });
}

}  // namespace tapline::test
