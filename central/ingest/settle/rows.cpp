#include "central/ingest/settle/rows.hpp"

#include <chrono>
#include <string_view>
#include <unordered_map>

#include <fmt/format.h>

#include "central/ingest/settle/bookings.hpp"
#include "central/ingest/settle/charge.hpp"
#include "central/ingest/settle/claims.hpp"
#include "central/ingest/settle/facts.hpp"
#include "central/ingest/settle/journal_shapes.hpp"
#include "central/ingest/settle/other_epochs.hpp"
#include "central/ingest/settle/prepare.hpp"
#include "central/ingest/settle/release.hpp"
#include "central/ingest/settle/statements.hpp"
#include "central/ingest/settle/tap_owner.hpp"
#include "central/ingest/settle/visit_review.hpp"
#include "common/log.hpp"
#include "common/refusal_row.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

/// A row that can't be settled may still be in `pours`: an older program had laxer rules.
Decision decide_refused(const SettleRow& row, const Rejection& rejection, const Facts& facts) {
    RawPour scratch;
    const auto part =
        facts.existing ? readable_part(translated(*row.revision, *row.raw, scratch)) : std::nullopt;
    if (!part) {
        // Of a damaged row only the id may be left, and that pour is here already.
        const bool known = facts.existing && rejection.code == salvaged_code;
        return known ? Decision(Duplicate{facts.existing->pour_id}) : Decision(rejection);
    }
    return compare_existing(*part, *facts.existing);
}

bool is_conflict(const SettleRow& row) {
    const auto* rejection = std::get_if<Rejection>(&*row.decision);
    return rejection != nullptr && rejection->code == "conflict";
}

/// The pour under this id may have been settled from this very row, in an older epoch or with
/// another card by an operator: then it is no conflict.
void recognise_own_pours(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    pg::ArrayBuilder pour_ids;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (is_conflict(rows[i]) && facts[i].existing) {
            pour_ids.text(facts[i].existing->pour_id);
        }
    }
    if (pour_ids.empty()) {
        return;
    }

    struct Origin {
        std::string journal_id;
        std::string row_hash;
    };

    std::unordered_map<std::string, Origin> origins;
    for (const auto row : session.exec(sql::find_receipt_rows, pour_ids)) {
        origins[std::string(row.text(0))] = {std::string(row.text(1)), row.bytes(2)};
    }
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!is_conflict(rows[i]) || !facts[i].existing) {
            continue;
        }
        const auto origin = origins.find(facts[i].existing->pour_id);
        if (origin != origins.end() && origin->second.journal_id == *rows[i].journal_id &&
            origin->second.row_hash == hash_bytes(*rows[i].hash)) {
            rows[i].decision = Duplicate{facts[i].existing->pour_id};
        }
    }
}

std::int64_t ten_minutes_ago_us() {
    const auto now = system_clock().now_utc() - std::chrono::minutes(10);
    return std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count();
}

Rejection booking_rejection(const CleanPour& pour, const Booking& booking, bool ambiguous) {
    return {
        std::string(ambiguous ? booking_ambiguous_code : booking_volume_differs_code),
        fmt::format(
            "the tap measured {} ml; staff booked {} ml by hand {} (short id {}, pour {})",
            pour.volume_ml,
            booking.volume_ml.value_or(0),
            ambiguous ? "for this pour or for another" : "for it",
            booking.short_id,
            booking.pour_id
        )};
}

/// Decides on the valid rows of one transaction, in their order.
class RowDecider {
  public:
    RowDecider(
        pg::Session& session, const bar::Rules& rules, OpenPours& open, const DecideOptions& options
    )
        : session_(session), rules_(rules), open_(open), options_(options) {}

    Decision decide_row(SettleRow& row, Facts& facts, const RowReview& review) {
        const auto& pour = std::get<CleanPour>(*row.pour);
        if (is_refusal_row(pour) && !facts.existing) {
            return NoSale{};
        }
        if (review.match.booking && !options_.separate_from_booking) {
            return decide_booked(row, facts, review);
        }
        OpenPour* pending = facts.existing ? nullptr : pending_row(review);
        if (pending != nullptr && !row.time->assignment_us()) {
            // The first pour of a pending row began when that row was made.
            row.authorised_us = pending->authorised_us;
            if (auto keg = facts_at(row, pending->authorised_us).keg) {
                facts.keg = std::move(keg);
            }
        }
        set_price(facts, review, pending);
        const bool storable = pending != nullptr || rules_.unfilled_columns.empty();
        Running discarded;
        Decision decision =
            decide(pour, *row.time, facts, storable ? running_ : discarded, options_);
        if (!std::holds_alternative<Charge>(decision)) {
            return decision;
        }
        if (!storable) {
            return pour.volume_ml == 0 ? Decision(NoSale{}) : Decision(no_pending_row());
        }
        if (pending != nullptr) {
            pending->taken = true;
            row.authorised = true;
            row.pour_id = pending->pour_id;
        }
        return decision;
    }

  private:
    Decision decide_booked(SettleRow& row, Facts& facts, const RowReview& review) {
        const auto& pour = std::get<CleanPour>(*row.pour);
        const Booking& booking = *review.match.booking;
        const bool ambiguous = review.match.kind == MatchKind::ambiguous;
        if (!options_.operator_decided && review.match.kind != MatchKind::paid) {
            return booking_rejection(pour, booking, ambiguous);
        }
        Decision decision = Duplicate{booking.pour_id};
        if (booking.volume_ml.value_or(pour.volume_ml) != pour.volume_ml) {
            if (!row.time->assignment_us()) {
                facts = facts_at(row, booking.authorised_us);
            }
            set_price(facts, review, nullptr);
            decision = decide(pour, *row.time, facts, running_, options_);
        }
        if (!std::holds_alternative<Rejection>(decision)) {
            row.claims_booking = true;
            row.pour_id = booking.pour_id;
        }
        return decision;
    }

    OpenPour* pending_row(const RowReview& review) {
        const bool can_insert = rules_.unfilled_columns.empty();
        if (!review.session || review.match.authorisation_booked ||
            (review.keep_pending_row && can_insert)) {
            return nullptr;
        }
        // A pour without any time is an old one, and must not take a current authorisation.
        const std::int64_t until_us = review.ends_through_us.value_or(ten_minutes_ago_us());
        OpenPour* pending =
            open_.waiting(review.session->visit_id, review.session->tap_id, until_us);
        // An empty session leaves a shared row to a later pour that can't do without it.
        const bool needed_later = pending != nullptr && !can_insert &&
                                  review.session->volume_ml == 0 && pending->priced_us > until_us;
        return needed_later ? nullptr : pending;
    }

    void set_price(Facts& facts, const RowReview& review, const OpenPour* pending) const {
        if (!facts.keg) {
            return;
        }
        std::int64_t& price = facts.keg->price_cents_per_liter;
        const auto authorised =
            review.session ? open_.authorised_price(*review.session, price, pending) : std::nullopt;
        price = authorised.value_or(rules_.price_is_rounded ? rounded_price(price) : price);
    }

    Facts facts_at(SettleRow row, std::int64_t time_us) {
        const PourTime time{time_us, time_us, TimeQuality::corrected, time_us};
        row.time = &time;
        return find_facts(session_, {row}).facts.front();
    }

    [[nodiscard]] Rejection no_pending_row() const {
        return {
            std::string(no_pending_row_code),
            fmt::format(
                "the pour has no pending row, and no settling rules fill {} in a new row",
                joined(rules_.unfilled_columns)
            )};
    }

    pg::Session& session_;
    const bar::Rules& rules_;
    OpenPours& open_;
    const DecideOptions& options_;
    Running running_;
};

}  // namespace

void settle_rows(pg::Session& session, std::vector<SettleRow>& rows, const DecideOptions& options) {
    if (rows.empty()) {
        return;
    }
    FoundFacts found = find_facts(session, rows);
    auto& [rules, facts] = found;
    mark_foreign_taps(session, rows, facts);
    auto settled_before = find_settled_before(session, rows);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        rows[i].decision = std::move(settled_before[i]);
        rows[i].pour_id.clear();
        rows[i].authorised = false;
        rows[i].claims_booking = false;
        rows[i].authorised_us.reset();
    }
    auto open = open_pours(session, *rules, facts);
    const VisitReview review = review_visits(session, found, rows, open, options);
    RowDecider decider(session, *rules, open, options);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        auto& row = rows[i];
        if (row.decision) {
            continue;
        }
        const auto* rejection = std::get_if<Rejection>(row.pour);
        row.decision = rejection != nullptr ? decide_refused(row, *rejection, facts[i])
                                            : decider.decide_row(row, facts[i], review.rows[i]);
    }
    recognise_own_pours(session, rows, facts);
    claim_bookings(session, *rules, rows, facts);
    charge_rows(session, *rules, rows);
    release_visits(session, *rules, rows, review);
}

std::int64_t keep_rows(pg::Session& session, const std::vector<SettleRow>& rows) {
    pg::ArrayBuilder journals, epochs, seqs, hashes, revisions, raws, codes, details, ids;
    pg::ArrayBuilder qualities, recorded, corrected;
    for (const auto& row : rows) {
        const auto* rejection = std::get_if<Rejection>(&*row.decision);
        if (rejection == nullptr) {
            continue;
        }
        journals.plain(*row.journal_id);
        epochs.integer(row.epoch);
        seqs.integer(row.raw->seq);
        hashes.bytes(hash_bytes(*row.hash));
        revisions.text(*row.revision);
        raws.bytes(wire::encode_row(*row.raw));
        codes.text(rejection->code);
        details.text(printable(rejection->detail));
        const auto id = storable_id(*row.raw);
        id.empty() ? ids.null() : ids.text(id);
        qualities.text(to_string(row.time->quality));
        recorded.timestamp_us(row.time->recorded_us);
        corrected.timestamp_us(row.time->corrected_us);
    }
    if (journals.empty()) {
        return 0;
    }
    const auto kept = session.exec(
        sql::insert_quarantine,
        journals,
        epochs,
        seqs,
        hashes,
        revisions,
        raws,
        codes,
        details,
        ids,
        qualities,
        recorded,
        corrected
    );
    return kept.affected();
}

}  // namespace tapline::settle
