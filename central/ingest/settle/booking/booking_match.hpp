// Decides which journal row a booking by hand has already paid for. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

/// A row of `pours` that staff completed by hand. They may have guessed short id and volume.
struct Booking {
    std::string pour_id;
    std::string visit_id;
    std::string card;
    std::int64_t tap_id = 0;
    std::string short_id;
    /// nullopt if the rules give no details; then only the short id can match the booking.
    std::optional<std::int64_t> volume_ml;
    std::int64_t authorised_us = 0;
    std::int64_t booked_us = 0;
    bool claimed = false;  ///< by a pour of an earlier transaction

    /// Whether a pour that started within these bounds may have had this booking's authorisation.
    [[nodiscard]] bool overlaps(std::int64_t earliest_us, std::int64_t latest_us) const {
        return authorised_us - clocks_differ_us <= latest_us &&
               booked_us + clocks_differ_us >= earliest_us;
    }
};

enum class MatchKind { none, paid, volume_differs, ambiguous };

struct BookingMatch {
    MatchKind kind = MatchKind::none;
    std::optional<Booking> booking;  ///< set unless kind is none
    bool by_short_id = false;
    /// This session's authorisation was booked, so any open one belongs to a later session.
    bool authorisation_booked = false;
};

/// Returns one match per session. Each booking pays for at most one of them. `bookings` are in the
/// order in which they were booked; `flows` don't include those of `sessions`.
[[nodiscard]] std::vector<BookingMatch> match_bookings(
    const std::vector<TapSession>& sessions,
    const std::vector<Booking>& bookings,
    const std::vector<Authorisation>& open,
    const std::vector<ReportedFlow>& flows
);

}  // namespace tapline::settle
