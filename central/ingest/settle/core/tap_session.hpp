// What the tap and the bar's backend each know about a guest's time at a tap. Times are
// microseconds since 1970 UTC, and cards are normalised.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace tapline::settle {

/// An authorisation and its pour are dated by different clocks.
inline constexpr std::int64_t clocks_differ_us = 5'000'000;

/// A tap reports every second while beer flows. It closes its valve after 15 s without flow, and
/// then writes its row.
inline constexpr std::int64_t row_is_due_us = 30'000'000;

/// A journal row: a pour, an empty session or a refusal.
struct TapSession {
    std::string client_tx_id;
    std::string short_id;
    std::string visit_id;  ///< empty if the card had no visit
    std::string card;
    std::int64_t tap_id = 0;
    std::int64_t volume_ml = 0;
    std::optional<std::int64_t> started_us;  ///< only if the time is certain
    std::optional<std::int64_t> ended_us;    ///< by the device's own clock if it isn't
    bool needs_short_id = false;  ///< the old sync loop handled it, so only its id can match it
    bool was_ambiguous =
        false;  ///< it comes alone from quarantine, without the rows that caused doubt
    std::int64_t earliest_us = INT64_MIN;  ///< the bounds of its start
    std::int64_t latest_us = INT64_MAX;
    bool has_given_payer = false;  ///< so its visit is no guess
};

/// Flow that a tap reported to the backend, and whose journal row central hasn't seen.
/// The members are the columns of the section `reported flow`, in order.
struct ReportedFlow {
    std::int64_t tap_id = 0;
    std::string card;
    std::string client_tx_id;
    std::string short_id;
    std::int64_t volume_ml = 0;
    std::int64_t reported_us = 0;
    bool finished = false;  ///< otherwise more beer than volume_ml may have flowed
    std::int64_t last_report_us = 0;
};

/// A visit's pending row and lock at a tap. Authorising again keeps the row and renews the lock.
struct Authorisation {
    std::string visit_id;
    std::int64_t tap_id = 0;
    std::string card;
    std::int64_t first_us = 0;
    std::optional<std::int64_t> locked_us;  ///< nullopt after a force-unlock

    [[nodiscard]] std::int64_t last_us() const { return locked_us.value_or(first_us); }

    [[nodiscard]] bool covers(const ReportedFlow& flow) const {
        return flow.tap_id == tap_id && flow.card == card && flow.reported_us >= first_us;
    }

    [[nodiscard]] bool covers_any(const std::vector<ReportedFlow>& flows) const {
        return std::ranges::any_of(flows, [this](const ReportedFlow& flow) {
            return covers(flow);
        });
    }
};

}  // namespace tapline::settle
