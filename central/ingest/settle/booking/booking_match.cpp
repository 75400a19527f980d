#include "central/ingest/settle/booking/booking_match.hpp"

#include <algorithm>

#include "common/strings.hpp"

namespace tapline::settle {

namespace {

/// How far an unsynchronised clock is assumed to run ahead at most.
constexpr std::int64_t max_clock_lead_us = 86'400'000'000;

bool same_visit_and_tap(const auto& left, const auto& right) {
    return left.visit_id == right.visit_id && left.tap_id == right.tap_id;
}

bool has_short_id(const Booking& booking, const std::string& short_id) {
    return !short_id.empty() && upper_case(booking.short_id) == upper_case(short_id);
}

class BookingMatcher {
  public:
    BookingMatcher(
        const std::vector<TapSession>& sessions,
        const std::vector<Booking>& bookings,
        const std::vector<Authorisation>& open,
        const std::vector<ReportedFlow>& flows
    )
        : sessions_(sessions),
          bookings_(bookings),
          open_(open),
          flows_(flows),
          matches_(sessions.size()) {}

    std::vector<BookingMatch> run() {
        for (std::size_t i = 0; i < sessions_.size(); ++i) {
            booked_as_.push_back(booking_of_authorisation(sessions_[i]));
            matches_[i].authorisation_booked = booked_as_[i] != nullptr;
        }
        std::vector<const Booking*> unnamed;
        for (const Booking& booking : bookings_) {
            if (!booking.claimed && !match_by_short_id(booking) && booking.volume_ml) {
                unnamed.push_back(&booking);
            }
        }
        // An undated pour may fit several bookings, so one of its own volume chooses first.
        std::stable_partition(unnamed.begin(), unnamed.end(), [this](const Booking* booking) {
            return std::ranges::any_of(sessions_, [booking](const TapSession& pour) {
                return may_cover_undated(*booking, pour) && pour.volume_ml == booking->volume_ml;
            });
        });
        for (const Booking* booking : unnamed) {
            match_by_authorisation(*booking);
        }
        for (BookingMatch& match : matches_) {
            if (match.by_short_id && match.kind == MatchKind::volume_differs) {
                doubt_other_pours(match);
            }
        }
        return std::move(matches_);
    }

  private:
    struct Candidates {
        std::vector<std::size_t> sessions;
        bool doubtful = false;  ///< they may belong to another authorisation
        bool earlier = false;   ///< they all precede the booking's authorisation
    };

    [[nodiscard]] bool is_unmatched_pour(std::size_t i) const {
        return sessions_[i].volume_ml > 0 && matches_[i].kind == MatchKind::none;
    }

    /// A pending row serves every session until it is booked, so this is the next booking.
    [[nodiscard]] const Booking* booking_of_authorisation(const TapSession& session) const {
        if (!session.started_us || !session.ended_us) {
            return nullptr;
        }
        const std::int64_t middle_us = (*session.started_us + *session.ended_us) / 2;
        const Booking* just_before = nullptr;
        for (const Booking& booking : bookings_) {
            if (!same_visit_and_tap(booking, session) ||
                booking.authorised_us > *session.ended_us + clocks_differ_us) {
                continue;
            }
            if (middle_us <= booking.booked_us) {
                return &booking;
            }
            if (*session.started_us <= booking.booked_us + clocks_differ_us) {
                just_before = &booking;
            }
        }
        // A pour just after a booking had a new authorisation, or else its clock is ahead.
        const bool authorised_again = std::ranges::any_of(open_, [&](const Authorisation& later) {
            return same_visit_and_tap(later, session) && later.first_us <= *session.ended_us;
        });
        return authorised_again ? nullptr : just_before;
    }

    bool match_by_short_id(const Booking& booking) {
        for (std::size_t i = 0; i < sessions_.size(); ++i) {
            const TapSession& pour = sessions_[i];
            const bool same_guest = pour.visit_id == booking.visit_id || pour.card == booking.card;
            if (same_guest && is_unmatched_pour(i) && has_short_id(booking, pour.short_id)) {
                const bool same_volume =
                    booking.volume_ml.value_or(pour.volume_ml) == pour.volume_ml;
                matches_[i].kind = same_volume ? MatchKind::paid : MatchKind::volume_differs;
                matches_[i].booking = booking;
                matches_[i].by_short_id = true;
                return true;
            }
        }
        return false;
    }

    /// Staff may have booked the sum of several pours under the short id of one.
    void doubt_other_pours(BookingMatch& named) {
        const auto booking =
            std::ranges::find(bookings_, named.booking->pour_id, &Booking::pour_id);
        const Candidates others = candidates_for(*booking);
        if (!others.earlier) {
            for (const std::size_t i : others.sessions) {
                matches_[i].kind = named.kind = MatchKind::ambiguous;
                matches_[i].booking = named.booking;
            }
        }
        if (std::ranges::any_of(sessions_, &TapSession::was_ambiguous)) {
            named.kind = MatchKind::ambiguous;
        }
    }

    /// Without a time the pour's visit is a guess, so the card's other visits count too.
    static bool may_cover_undated(const Booking& booking, const TapSession& pour) {
        const bool booked_since =
            booking.booked_us >= pour.ended_us.value_or(0) - max_clock_lead_us;
        const bool same_card = pour.card == booking.card && booked_since && !pour.has_given_payer;
        return !pour.started_us && pour.tap_id == booking.tap_id &&
               booking.overlaps(pour.earliest_us, pour.latest_us) &&
               (pour.visit_id == booking.visit_id || same_card);
    }

    [[nodiscard]] bool is_only_authorisation(const Booking& booking, const TapSession& pour) const {
        const auto is_here = [&pour](const auto& other) { return same_visit_and_tap(other, pour); };
        return is_here(booking) && std::ranges::count_if(bookings_, is_here) == 1 &&
               std::ranges::none_of(open_, is_here);
    }

    [[nodiscard]] Candidates candidates_for(const Booking& booking) const {
        Candidates candidates;
        std::vector<std::size_t> earlier;
        for (std::size_t i = 0; i < sessions_.size(); ++i) {
            const TapSession& pour = sessions_[i];
            if (!is_unmatched_pour(i) || pour.needs_short_id) {
                continue;
            }
            if (booked_as_[i] == &booking) {
                candidates.sessions.push_back(i);
            } else if (may_cover_undated(booking, pour)) {
                candidates.sessions.push_back(i);
                candidates.doubtful |= !is_only_authorisation(booking, pour);
            } else if (same_visit_and_tap(booking, pour) && pour.started_us.value_or(pour.earliest_us) < booking.booked_us) {
                earlier.push_back(i);
            }
        }
        // Staff may use the pending row of a refusal or an empty session to book an earlier pour.
        const bool was_ambiguous = std::ranges::any_of(sessions_, &TapSession::was_ambiguous);
        if (candidates.sessions.empty() &&
            (was_ambiguous || std::ranges::count(booked_as_, &booking) > 0)) {
            return {earlier, true, true};
        }
        candidates.doubtful |= was_ambiguous;
        return candidates;
    }

    void match_by_authorisation(const Booking& booking) {
        Candidates candidates = candidates_for(booking);
        if (candidates.sessions.empty()) {
            return;
        }
        auto same_volume = candidates.sessions;
        std::erase_if(same_volume, [&](std::size_t i) {
            return sessions_[i].volume_ml != booking.volume_ml;
        });
        // The booking may be for a pour that was interrupted, or that comes in a later batch.
        for (const ReportedFlow& flow : flows_) {
            if (flow.tap_id != booking.tap_id ||
                flow.card != sessions_[candidates.sessions.front()].card ||
                flow.reported_us < booking.authorised_us || flow.reported_us > booking.booked_us) {
                continue;
            }
            const bool fits = flow.volume_ml == booking.volume_ml;
            const bool named = has_short_id(booking, flow.short_id);
            if (candidates.earlier || (named && (fits || !flow.finished)) ||
                (fits && same_volume.empty())) {
                return;
            }
            candidates.doubtful |= named || fits || !flow.finished || same_volume.empty();
        }
        const auto& chosen = same_volume.empty() ? candidates.sessions : same_volume;
        MatchKind kind = MatchKind::ambiguous;
        if (chosen.size() == 1 && !candidates.doubtful) {
            kind = same_volume.empty() ? MatchKind::volume_differs : MatchKind::paid;
        }
        for (const std::size_t i : chosen) {
            matches_[i].kind = kind;
            matches_[i].booking = booking;
        }
    }

    const std::vector<TapSession>& sessions_;
    const std::vector<Booking>& bookings_;
    const std::vector<Authorisation>& open_;
    const std::vector<ReportedFlow>& flows_;
    std::vector<const Booking*> booked_as_;  ///< per session: what its pending row became
    std::vector<BookingMatch> matches_;
};

}  // namespace

std::vector<BookingMatch> match_bookings(
    const std::vector<TapSession>& sessions,
    const std::vector<Booking>& bookings,
    const std::vector<Authorisation>& open,
    const std::vector<ReportedFlow>& flows
) {
    return BookingMatcher(sessions, bookings, open, flows).run();
}

}  // namespace tapline::settle
