// What can be said about a waiting pour without knowing who pays for it. These functions only read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "central/ingest/settle/times/timeline.hpp"

namespace tapline::settle {

/// Returns the repaired pour with a placeholder for its card, which may be unreadable.
[[nodiscard]] CheckedPour pour_without_card(
    const WaitingRow& item,
    std::optional<std::int64_t> tap_id,
    std::optional<std::int64_t> volume_ml
);

[[nodiscard]] PourScope scope_of(const WaitingRow& item, const CleanPour& pour);

/// Returns the priced kegs that were on the pour's tap during its interval, with repetitions.
[[nodiscard]] std::vector<Keg> possible_kegs(
    pg::Session& session, const WaitingRow& item, const CleanPour& pour
);

struct ChargeEstimate {
    std::optional<std::int64_t> volume_ml;
    std::vector<std::int64_t> amounts_cents;  ///< ascending and distinct; empty if unknown
    std::vector<Candidate> candidates;
    std::optional<std::int64_t> poured_us;
};

/// A pour without candidates is priced by its tap's keg. The estimate of a pour that no longer
/// waits is empty.
[[nodiscard]] ChargeEstimate estimate_charge(
    pg::Session& session, std::int64_t id, const OperatorWord& word
);

/// The same in a transaction of its own, and empty if the bar's tables can't be read now.
[[nodiscard]] ChargeEstimate try_estimate_charge(
    pg::Session& session, std::int64_t id, const OperatorWord& word
);

/// Returns the key of the guest who holds the card today, or "". The card must be spelled as in its
/// table.
[[nodiscard]] std::string current_card_holder(pg::Session& session, const std::string& card_uid);

}  // namespace tapline::settle
