#include "central/ingest/settle/booking/visit_review.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "central/ingest/settle/booking/authorisations.hpp"
#include "central/ingest/settle/booking/bookings.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view last_pour_sql = R"sql(
SELECT (extract(epoch FROM least(corrected_at, settled_at)) * 1000000)::bigint FROM tapline.receipt
WHERE journal_id = $1::uuid ORDER BY epoch DESC, seq DESC LIMIT 1
)sql";

std::optional<TapSession> tap_session_of(
    const SettleRow& row, const Facts& facts, const DecideOptions& options
) {
    if (row.found.is_known || !facts.tap_status ||
        (facts.foreign_tap && !options.operator_decided)) {
        return std::nullopt;
    }
    const auto* clean = row.clean_pour();
    const auto pour = clean != nullptr ? std::optional(*clean) : place_of_refused(row);
    if (!pour) {
        return std::nullopt;
    }
    return TapSession{
        .client_tx_id = clean != nullptr ? clean->client_tx_id : storable_id(*row.raw),
        .short_id = short_id_of(*pour),
        .visit_id = facts.visit_id.value_or(""),
        .card = normalised_card(pour->card_uid),
        .tap_id = pour->tap_id,
        // A row whose id is taken can't claim a booking.
        .volume_ml = facts.existing ? 0 : pour->volume_ml,
        .started_us = row.best_time().assignment_us(),
        .ended_us = ended_us(*pour, row.best_time()),
        .needs_short_id = pour->legacy_status.value_or("new") != "new" && !options.operator_decided,
        .was_ambiguous = options.was_ambiguous,
        .earliest_us = row.best_time().earliest_us.value_or(INT64_MIN),
        .latest_us = row.best_time().latest_us.value_or(INT64_MAX),
        .has_given_payer = !row.given.guest_id.empty() && facts.visit_id.has_value(),
    };
}

class VisitReviewer {
  public:
    VisitReviewer(pg::Session& session, const bar::Rules& rules, const std::vector<SettleRow>& rows)
        : session_(session), rules_(rules), rows_(rows) {}

    void add(std::size_t row, TapSession tap_session) {
        by_tap_[tap_session.tap_id].push_back(sessions_.size());
        tap_ids_.insert(tap_session.tap_id);
        row_of_.push_back(row);
        sessions_.push_back(std::move(tap_session));
    }

    VisitReview run(const pg::Pending& open_pours, bool may_quarantine) {
        VisitReview review;
        review.rows.resize(rows_.size());
        const auto open = read_authorisations(session_, rules_, tap_ids_);
        review.open = decode_open_pours(open_pours.get());
        const auto bookings = read_bookings(session_, rules_, review.open);
        FlowQuery query;
        for (const Authorisation& authorisation : open) {
            const bool overtaken = is_overtaken(authorisation) && !was_examined(authorisation);
            if (overtaken) {
                review.abandoned.push_back(authorisation);
            }
            if (overtaken || served_other_sessions(authorisation)) {
                query.add(authorisation.tap_id, authorisation.first_us);
            }
        }
        auto matches = match_bookings(sessions_, bookings, open, {});
        for (const BookingMatch& match : matches) {
            if (match.booking && match.booking->volume_ml) {
                query.add(match.booking->tap_id, match.booking->authorised_us);
            }
        }
        const auto flows = without_own_flows(query.run(session_, rules_));
        if (!flows.empty()) {
            matches = match_bookings(sessions_, bookings, open, flows);
        }
        for (std::size_t i = 0; i < sessions_.size(); ++i) {
            RowReview& row = review.rows[row_of_[i]];
            row.session = sessions_[i];
            row.match = std::move(matches[i]);
            row.ends_through_us = std::max(sessions_[i].ended_us, later_pour_us(rows_[row_of_[i]]));
        }
        for (const Authorisation& authorisation : open) {
            review_own_sessions(authorisation, flows, may_quarantine, review);
        }
        std::erase_if(review.abandoned, [&flows](const Authorisation& authorisation) {
            return authorisation.covers_any(flows);
        });
        if (may_quarantine) {
            review.interrupted = find_interrupted(open, bookings, flows);
        }
        return review;
    }

  private:
    /// An interrupted pour shares its pending row with the guest's later cuts and pours.
    [[nodiscard]] std::optional<std::int64_t> later_pour_us(const SettleRow& row) {
        if (!row.is_interrupted()) {
            return std::nullopt;
        }
        const pg::Result last = session_.query(last_pour_sql, *row.journal_id);
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        const auto last_us = last.empty() ? std::nullopt : last[0].optional_integer(0);
        return std::max(last_us.value_or(0), now.count() - row_is_due_us);
    }

    /// A session's own reports have the server's time, and so don't depend on the tap's clock.
    [[nodiscard]] bool began_after(std::size_t session, const ReportedFlow& flow) const {
        const auto own = first_report_us_.find(session);
        return own != first_report_us_.end()
                   ? own->second > flow.reported_us
                   : sessions_[session].started_us > flow.reported_us + clocks_differ_us;
    }

    /// A journal is in the order of its sessions, so no row of an earlier flow can follow.
    [[nodiscard]] std::vector<std::pair<std::size_t, ReportedFlow>> find_interrupted(
        const std::vector<Authorisation>& open,
        const std::vector<Booking>& bookings,
        const std::vector<ReportedFlow>& flows
    ) {
        std::vector<std::pair<std::size_t, ReportedFlow>> interrupted;
        for (const ReportedFlow& flow : flows) {
            const auto& of_tap = by_tap_[flow.tap_id];
            const auto later =
                std::ranges::find_if(of_tap, [&](std::size_t i) { return began_after(i, flow); });
            const auto is_its_row = [&flow](const SettleRow& row) {
                return storable_id(*row.raw) == flow.client_tx_id;
            };
            const auto covers = [&flow](const Authorisation& one) { return one.covers(flow); };
            const auto may_be_for_it = [&flow](const Booking& one) {
                return one.tap_id == flow.tap_id && one.card == flow.card &&
                       one.overlaps(flow.reported_us, flow.reported_us);
            };
            if (later != of_tap.end() &&
                (std::ranges::any_of(open, covers) || std::ranges::any_of(bookings, may_be_for_it)
                ) &&
                std::ranges::none_of(rows_, is_its_row)) {
                interrupted.emplace_back(row_of_[*later], flow);
            }
        }
        return interrupted;
    }

    [[nodiscard]] std::vector<std::size_t> own_sessions(const Authorisation& authorisation) {
        auto own = by_tap_[authorisation.tap_id];
        std::erase_if(own, [&](std::size_t i) {
            return sessions_[i].visit_id != authorisation.visit_id;
        });
        return own;
    }

    /// A journal is in the order of its sessions, so no row of an overtaken authorisation can
    /// follow.
    [[nodiscard]] bool is_overtaken(const Authorisation& authorisation) {
        const auto own = own_sessions(authorisation);
        if (!own.empty() && sessions_[own.back()].ended_us >= authorisation.last_us()) {
            return false;
        }
        return std::ranges::any_of(by_tap_[authorisation.tap_id], [&](std::size_t i) {
            return sessions_[i].started_us > authorisation.last_us() + clocks_differ_us;
        });
    }

    /// What survived an earlier pour is waiting for a person. Only the idle check looks at it
    /// again, so that the tap's other pours don't each scan the audit log.
    [[nodiscard]] bool was_examined(const Authorisation& authorisation) {
        if (rules_.reported_flow.empty()) {
            return false;
        }
        const SettleRow& row = rows_[row_of_[by_tap_[authorisation.tap_id].front()]];
        const auto previous =
            session_.exec(sql::find_time_before, *row.journal_id, row.epoch, row.raw->seq);
        return !previous.empty() &&
               previous[0].integer(0) > authorisation.last_us() + clocks_differ_us;
    }

    /// False for an ordinary pour, which was authorised once, before it ended, and kept its lock.
    [[nodiscard]] bool served_other_sessions(const Authorisation& authorisation) {
        const auto own = own_sessions(authorisation);
        return !own.empty() &&
               (!authorisation.locked_us || authorisation.last_us() > authorisation.first_us ||
                authorisation.last_us() > sessions_[own.back()].ended_us);
    }

    [[nodiscard]] std::vector<ReportedFlow> without_own_flows(std::vector<ReportedFlow> flows) {
        std::erase_if(flows, [this](const ReportedFlow& flow) {
            const auto& of_tap = by_tap_[flow.tap_id];
            const auto own = std::ranges::find_if(of_tap, [&](std::size_t i) {
                return sessions_[i].client_tx_id == flow.client_tx_id;
            });
            return own != of_tap.end() && first_report_us_.emplace(*own, flow.reported_us).second;
        });
        return flows;
    }

    void review_own_sessions(
        const Authorisation& authorisation,
        std::vector<ReportedFlow> flows,
        bool may_quarantine,
        VisitReview& review
    ) {
        const auto own = own_sessions(authorisation);
        if (own.empty()) {
            return;
        }
        // A guest who pours again is free, and the interrupted part waits in quarantine.
        std::erase_if(flows, [&](const ReportedFlow& flow) {
            return may_quarantine && began_after(own.back(), flow);
        });
        const bool keep_lock = authorisation.covers_any(flows);
        // A later pour that finished has a journal row on its way, and needs no pending row.
        const bool keep_pending_row = std::ranges::any_of(flows, [&](const ReportedFlow& flow) {
            return authorisation.covers(flow) &&
                   (!flow.finished || flow.reported_us < sessions_[own.back()].started_us);
        });
        for (const std::size_t i : own) {
            RowReview& row = review.rows[row_of_[i]];
            row.match.authorisation_booked |=
                authorisation.first_us > rows_[row_of_[i]].found.latest_pending_us;
            // Only its pending row can bring a lock to a person's notice if the Pi stays dead.
            const bool is_interrupted = rows_[row_of_[i]].is_interrupted();
            row.keep_lock =
                keep_lock || (is_interrupted && authorisation.locked_us > row.ends_through_us);
            row.keep_pending_row = keep_pending_row || (is_interrupted && row.keep_lock);
            // A clock that was never set is behind, so its sessions seem to precede their lock.
            if (!sessions_[i].started_us && row.ends_through_us) {
                row.ends_through_us = std::max(
                    *row.ends_through_us, std::min(authorisation.last_us(), sessions_[i].latest_us)
                );
            }
        }
    }

    pg::Session& session_;
    const bar::Rules& rules_;
    const std::vector<SettleRow>& rows_;
    std::vector<TapSession> sessions_;
    std::vector<std::size_t> row_of_;  ///< per session: its index in rows_
    std::set<std::int64_t> tap_ids_;
    std::map<std::int64_t, std::vector<std::size_t>> by_tap_;  ///< indexes in sessions_
    std::map<std::size_t, std::int64_t> first_report_us_;      ///< by index in sessions_
};

}  // namespace

VisitReview review_visits(
    pg::Session& session,
    const FoundFacts& found,
    const std::vector<SettleRow>& rows,
    const pg::Pending& open_pours,
    const DecideOptions& options
) {
    const bar::Rules& rules = *found.rules;
    VisitReviewer reviewer(session, rules, rows);
    const bool has_visits = !rules.release.empty() || !rules.open_pours.empty();
    for (std::size_t i = 0; has_visits && i < rows.size(); ++i) {
        if (auto tap_session = tap_session_of(rows[i], found.facts[i], options)) {
            reviewer.add(i, std::move(*tap_session));
        }
    }
    // The page's role may not add to the quarantine.
    return reviewer.run(open_pours, !options.is_from_quarantine);
}

}  // namespace tapline::settle
