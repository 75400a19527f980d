#include "central/ingest/settle/booking/charge.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include <fmt/format.h>

#include "central/db/pg/pipeline.hpp"
#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/ingest/settle/booking/booked_pours.hpp"
#include "central/ingest/settle/booking/bookings.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/booking/column_value.hpp"
#include "central/ingest/settle/booking/pour_ids.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::settle {

namespace {

using Charged = std::vector<SettleRow*>;

const CleanPour& pour_of(const SettleRow& row) {
    return row.pour->value();
}

const Charge& charge_of(const SettleRow& row) {
    return std::get<Charge>(row.outcome.decision);
}

/// Two instances insert in one order, so they wait for each other's ids instead of deadlocking.
void sort_by_id(Charged& charged) {
    std::stable_sort(
        charged.begin(),
        charged.end(),
        [](const SettleRow* left, const SettleRow* right) {
            return pour_of(*left).client_tx_id < pour_of(*right).client_tx_id;
        }
    );
}

void assign_pour_ids(const Charged& fresh) {
    const SystemClock clock;
    auto pour_ids = new_pour_ids(fresh.size(), clock.now_utc().time_since_epoch().count());
    for (std::size_t i = 0; i < fresh.size(); ++i) {
        fresh[i]->outcome.pour_id = std::move(pour_ids[i]);
    }
}

/// The arrays of `book` and `fill`.
pg::Pending write_pours(
    pg::Session& session,
    const bar::Rules& rules,
    const bar::SqlStatement& text,
    const Charged& charged
) {
    const bool has_short_ids = !rules.lock_visits.empty();
    pg::ArrayBuilder pour_ids, ids, guests, cards, taps, kegs, volumes, amounts, prices, times;
    pg::ArrayBuilder visits, short_ids, durations, added;
    // PostgreSQL takes no parameter that a text doesn't name.
    const bool names_added = bar::analysis_of(text).parameter_count >= bar::added_values_parameter;
    for (const auto* row : charged) {
        const auto& pour = pour_of(*row);
        const auto& charge = charge_of(*row);
        pour_ids.text(row->outcome.pour_id);
        ids.text(pour.client_tx_id);
        charge.guest_id.empty() ? guests.null() : guests.text(charge.guest_id);
        cards.text(charge.card_uid);
        taps.integer(pour.tap_id);
        charge.keg_id.empty() ? kegs.null() : kegs.text(charge.keg_id);
        volumes.integer(charge.volume_ml);
        amounts.text(money_text(charge.amount_cents));
        prices.text(price_per_ml_text(charge.price_cents_per_liter));
        times.timestamp_us(row->best_time().poured_us);
        charge.visit_id ? visits.text(*charge.visit_id) : visits.null();
        has_short_ids ? short_ids.text(short_id_of(pour)) : short_ids.null();
        durations.integer(duration_ms_of(pour));
        if (names_added) {
            added.text(added_values_for_rules(row->added_values()));
        }
    }
    pg::Params params;
    for (pg::ArrayBuilder* each :
         {&pour_ids,
          &ids,
          &guests,
          &cards,
          &taps,
          &kegs,
          &volumes,
          &amounts,
          &prices,
          &times,
          &visits,
          &short_ids,
          &durations}) {
        params.add(*each);
    }
    if (names_added) {
        params.add(added);
    }
    return pg::enqueue_prepared(session, text, params);
}

/// For tables that number their pours themselves: `book` tells client_tx_id and key of each.
Charged take_their_keys(const pg::Result& inserted, const Charged& charged) {
    std::unordered_map<std::string_view, std::string_view> keys;
    for (const auto row : inserted) {
        keys.emplace(row.text(0), row.text(1));
    }
    Charged left_out;
    for (auto* row : charged) {
        const auto key = keys.extract(std::string_view(pour_of(*row).client_tx_id));
        if (key.empty()) {
            left_out.push_back(row);
        } else {
            row->outcome.pour_id = key.mapped();
        }
    }
    return left_out;
}

/// The ones that didn't get in: somebody was faster, or an id stands twice among ours.
Charged insert_pours(pg::Session& session, const bar::Rules& rules, const Charged& charged) {
    const auto inserted = write_pours(session, rules, rules.book, charged).get();
    if (inserted.columns() == 2) {
        return take_their_keys(inserted, charged);
    }
    if (inserted.columns() != 1) {
        bar::refuse_text(
            rules.book, "the statement must end with RETURNING and return the key of each pour"
        );
    }
    Charged left_out;
    if (inserted.rows() == static_cast<int>(charged.size())) {
        return left_out;
    }
    std::unordered_set<std::string_view> done;
    for (const auto row : inserted) {
        done.insert(row.text(0));
    }
    for (auto* row : charged) {
        if (!done.contains(row->outcome.pour_id)) {
            left_out.push_back(row);
        }
    }
    return left_out;
}

[[noreturn]] void swallowed(const std::string& what) {
    throw Error(
        ErrorKind::pg,
        "swallowed",
        what + ": its SQL is wrong, or a trigger, rule or policy of the bar interferes",
        "look at the triggers, rules and policies of that table, then retry the pour",
        "P0002"  // no_data_found
    );
}

/// PostgreSQL calls it a success when a BEFORE trigger returns NULL or a policy hides the row.
void must_change(const pg::Pending& update, std::size_t expected, const char* what) {
    update.then([expected, what](const pg::Result& result) {
        if (result.affected() != static_cast<std::int64_t>(expected)) {
            swallowed(fmt::format(
                "the update of {} changed {} instead of {}",
                what,
                counted(result.affected(), "row"),
                expected
            ));
        }
    });
}

/// Sets the decision of those that pours has already; the others are returned.
Charged compare_left_out(pg::Session& session, const bar::Rules& rules, const Charged& left_out) {
    std::vector<std::string_view> ids;
    for (const auto* row : left_out) {
        ids.push_back(pour_of(*row).client_tx_id);
    }
    const auto existing = find_pours(session, rules, ids);
    Charged absent;
    for (auto* row : left_out) {
        const auto found = existing.find(pour_of(*row).client_tx_id);
        if (found == existing.end()) {
            absent.push_back(row);
            continue;
        }
        row->outcome.decision = compare_existing(pour_of(*row), found->second);
        row->outcome.pour_id = found->second.pour_id;
    }
    return absent;
}

/// The backend may have booked a pour after its facts were read. The next try finds that booking.
void refuse_new_bookings(pg::Session& session, const bar::Rules& rules, const Charged& displaced) {
    std::vector<BookedRow> duplicates;
    for (const SettleRow* row : displaced) {
        if (std::holds_alternative<Duplicate>(row->outcome.decision)) {
            duplicates.push_back({row->outcome.pour_id, row});
        }
    }
    if (!read_prior_bookings(session, rules, duplicates).empty()) {
        throw Error(
            ErrorKind::pg,
            "booked_meanwhile",
            "another program booked a pour while it was being settled",
            "no action is needed: the pour is sent again",
            "40001"
        );
    }
}

/// Into the rows that authorisations have made.
void fill_pours(pg::Session& session, const bar::Rules& rules, const Charged& charged) {
    if (charged.empty()) {
        return;
    }
    const pg::Pending fill = write_pours(session, rules, rules.fill, charged);
    fill.then([expected = std::ssize(charged)](const pg::Result& filled) {
        if (filled.affected() == expected) {
            return;
        }
        throw Error(
            ErrorKind::pg,
            "authorisation_gone",
            "another program changed the pending row in the table pours while its pour was being "
            "settled",
            "no action is needed: the pour is sent again",
            "40001"
        );
    });
}

/// All that are new; the others have got their decision.
void insert_or_compare(pg::Session& session, const bar::Rules& rules, const Charged& charged) {
    if (charged.empty()) {
        return;
    }
    auto left_out = insert_pours(session, rules, charged);
    // The second round: the pour that was in the way was deleted between two statements.
    for (int round = 0; round < 2 && !left_out.empty(); ++round) {
        const auto absent = compare_left_out(session, rules, left_out);
        left_out = absent.empty() ? absent : insert_pours(session, rules, absent);
    }
    if (!left_out.empty() && !compare_left_out(session, rules, left_out).empty()) {
        swallowed("an insert into pours stored no row");
    }
}

bool is_before_opening(const SettleRow* row) {
    return row->outcome.prior_booking && row->outcome.prior_booking->before_opening;
}

/// Either all of the rows are from before the opening, or none.
void insert_receipts(pg::Session& session, const Charged& charged) {
    if (charged.empty()) {
        return;
    }
    pg::ArrayBuilder pour_ids, journals, epochs, seqs, revisions, hashes, guests, kegs, volumes;
    pg::ArrayBuilder amounts, prices, flags, qualities, recorded, corrected;
    pg::ArrayBuilder earliest, latest, bases;
    for (const auto* row : charged) {
        const auto& charge = charge_of(*row);
        pour_ids.text(row->outcome.pour_id);
        journals.plain(*row->journal_id);
        epochs.integer(row->epoch);
        seqs.integer(row->raw->seq);
        revisions.text(*row->revision);
        hashes.bytes(hash_bytes(*row->hash));
        guests.text(charge.guest_id);
        kegs.text(charge.keg_id);
        volumes.integer(charge.volume_ml);
        amounts.text(money_text(charge.amount_cents));
        prices.text(money_text(charge.price_cents_per_liter));
        flags.integer(charge.flags);
        qualities.text(to_string(row->best_time().quality));
        recorded.timestamp_us(row->best_time().recorded_us);
        corrected.timestamp_us(row->best_time().corrected_us);
        earliest.timestamp_us(row->best_time().earliest_us);
        latest.timestamp_us(row->best_time().latest_us);
        bases.plain(to_string(charge.basis));
    }
    pg::enqueue(
        session,
        is_before_opening(charged.front()) ? sql::insert_receipts_before_opening
                                           : sql::insert_receipts,
        pour_ids,
        journals,
        epochs,
        seqs,
        revisions,
        hashes,
        guests,
        kegs,
        volumes,
        amounts,
        prices,
        flags,
        qualities,
        recorded,
        corrected,
        earliest,
        latest,
        bases
    );
}

void tell_bar(pg::Session& session, const bar::SqlStatement& tell, const Charged& charged) {
    pg::ArrayBuilder paid, tails;
    for (const auto* row : charged) {
        paid.text(row->outcome.pour_id);
        tails.integer(pour_of(*row).tail_volume_ml);
    }
    // PostgreSQL takes no parameter that a text doesn't name.
    if (bar::analysis_of(tell).parameter_count < 2) {
        pg::enqueue(session, tell, paid);
    } else {
        pg::enqueue(session, tell, paid, tails);
    }
}

void backdate_late_pours(pg::Session& session, const bar::Rules& rules, const Charged& charged) {
    if (rules.backdate.empty() || charged.empty()) {
        return;
    }
    pg::ArrayBuilder pour_ids, times;
    for (const auto* row : charged) {
        pour_ids.text(row->outcome.pour_id);
        times.timestamp_us(row->best_time().assignment_us());
    }
    pg::enqueue(session, rules.backdate, pour_ids, times);
}

/// Removes from `charged` the sessions of 0 ml that this bar doesn't count as sales.
void reject_empty_sessions(pg::Session& session, const bar::Rules& rules, Charged& charged) {
    pg::ArrayBuilder pour_ids;
    for (const auto* row : charged) {
        if (charge_of(*row).volume_ml == 0 && charge_of(*row).amount_cents == 0) {
            pour_ids.text(row->outcome.pour_id);
        }
    }
    if (pour_ids.empty() || rules.reject_empty.empty()) {
        return;
    }
    std::unordered_set<std::string> rejected;
    for (const auto row : bar::ask(session, rules.reject_empty, 1, pour_ids)) {
        rejected.emplace(row.text(0));
    }
    std::erase_if(charged, [&](const SettleRow* row) {
        return rejected.contains(row->outcome.pour_id);
    });
}

std::map<std::string, Draw> draws_of(const Charged& charged) {
    std::map<std::string, Draw> draws;
    for (const auto* row : charged) {
        const auto& charge = charge_of(*row);
        if (charge.volume_ml == 0) {
            continue;
        }
        auto [draw, fresh] = draws.try_emplace(charge.keg_id, Draw{0, row->best_time().poured_us});
        draw->second.volume_ml += charge.volume_ml;
        draw->second.last_us = std::max(draw->second.last_us, row->best_time().poured_us);
    }
    return draws;
}

std::map<std::string, std::int64_t> sums_cents(const Charged& charged) {
    std::map<std::string, std::int64_t> sums;
    for (const auto* row : charged) {
        if (const auto& charge = charge_of(*row); charge.amount_cents != 0) {
            sums[charge.guest_id] += charge.amount_cents;
        }
    }
    return sums;
}

void queue_draws(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, Draw>& draws
) {
    if (draws.empty() || rules.draw.empty()) {
        return;
    }
    pg::ArrayBuilder kegs, volumes, times;
    for (const auto& [keg_id, draw] : draws) {
        kegs.text(keg_id);
        volumes.integer(draw.volume_ml);
        times.timestamp_us(draw.last_us);
    }
    pg::ArrayBuilder emptied;
    const auto locked =
        rules.lock_kegs.empty() ? pg::Result() : bar::ask(session, rules.lock_kegs, 3, kegs);
    for (const auto row : locked) {
        const auto left_ml = row.integer(2) - draws.at(std::string(row.text(0))).volume_ml;
        if (left_ml <= 0 && row.text(1) != "empty") {
            emptied.text(row.text(0));
        }
    }
    const auto drawn = pg::enqueue(session, rules.draw, kegs, volumes, times);
    must_change(drawn, draws.size(), "kegs (section `draw` of the settling rules)");
    if (!emptied.empty() && !rules.empty_taps.empty()) {
        pg::enqueue(session, rules.empty_taps, emptied);
    }
}

void queue_charges(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, std::int64_t>& cents
) {
    if (cents.empty()) {
        return;
    }
    require_charging(rules);
    pg::ArrayBuilder guests, amounts;
    for (const auto& [guest_id, sum] : cents) {
        guests.text(guest_id);
        amounts.text(money_text(sum));
    }
    if (!rules.lock_payers.empty()) {
        pg::enqueue(session, rules.lock_payers, guests);
    }
    const auto updated = pg::enqueue(session, rules.charge, guests, amounts);
    must_change(updated, cents.size(), "guests (section `charge` of the settling rules)");
}

/// A test's phase is reached when the server has run the statements before it.
void stop_after_queue(pg::Session& session, const char* phase) {
    pg::last_queued(session).then([phase](const pg::Result&) { test_stop_at(phase); });
}

}  // namespace

void draw_kegs(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, Draw>& draws
) {
    queue_draws(session, rules, draws);
    pg::flush(session);
}

void charge_guests(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, std::int64_t>& cents
) {
    queue_charges(session, rules, cents);
    pg::flush(session);
}

void tell_amendment(
    pg::Session& session, const bar::Rules& rules, const std::string& pour_id, int sign
) {
    if (!rules.tell_amendment.empty()) {
        session.query(rules.tell_amendment.sql, pour_id, sign);
    }
}

bool book_rows(pg::Session& session, const bar::Rules& rules, std::vector<SettleRow*> rows) {
    sort_by_id(rows);
    assign_pour_ids(rows);
    for (SettleRow* row : rows) {
        row->outcome.booked = true;
    }
    return rows.empty() || insert_pours(session, rules, rows).empty();
}

void charge_rows(pg::Session& session, const bar::Rules& rules, std::vector<SettleRow>& rows) {
    Charged charged;
    for (auto& row : rows) {
        if (std::holds_alternative<Charge>(row.outcome.decision)) {
            charged.push_back(&row);
        }
    }
    if (charged.empty()) {
        return;
    }
    sort_by_id(charged);
    Charged authorised, fresh;
    for (auto* row : charged) {
        if (row->outcome.prior_booking) {
            continue;
        }
        if (row->outcome.claims_booking) {
            correct_booking(session, rules, row->outcome.pour_id, charge_of(*row));
        } else if (!row->outcome.booked) {
            (row->outcome.authorised ? authorised : fresh).push_back(row);
        }
    }
    assign_pour_ids(fresh);
    fill_pours(session, rules, authorised);
    insert_or_compare(session, rules, fresh);
    std::erase_if(charged, [](const SettleRow* row) {
        return !std::holds_alternative<Charge>(row->outcome.decision);
    });
    stop_after_queue(session, "settle.inserted");
    Charged before_opening;
    std::ranges::copy_if(charged, std::back_inserter(before_opening), is_before_opening);
    std::erase_if(charged, is_before_opening);
    insert_receipts(session, before_opening);
    insert_receipts(session, charged);
    refuse_new_bookings(session, rules, fresh);
    std::erase_if(charged, [](const SettleRow* row) {
        return row->outcome.prior_booking.has_value();
    });
    if (charged.empty()) {
        return;
    }
    queue_draws(session, rules, draws_of(charged));
    queue_charges(session, rules, sums_cents(charged));
    // A corrected booking keeps its date, and correct_booking() has told the till.
    std::erase_if(charged, [](const SettleRow* row) { return row->outcome.claims_booking; });
    backdate_late_pours(session, rules, charged);
    reject_empty_sessions(session, rules, charged);
    if (!rules.tell.empty() && !charged.empty()) {
        tell_bar(session, rules.tell, charged);
    }
    stop_after_queue(session, "settle.charged");
}

void require_charging(const bar::Rules& rules) {
    if (!rules.charges()) {
        throw Error(
            ErrorKind::refused,
            "not_charging",
            "this bar only records pours, so nobody can be charged or refunded",
            "change only the volume, or void the pour"
        );
    }
}

}  // namespace tapline::settle
