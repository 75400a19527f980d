// What PostgreSQL knows about the ids, cards and taps of some rows.
#pragma once

#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

struct FoundFacts {
    const bar::Rules* rules = nullptr;  ///< for the schema as it stays until the transaction ends
    std::vector<Facts> facts;           ///< one per row, in order
};

/// Rows that the validator refused are looked up as far as they can be read. Throws as
/// bar::use_rules.
[[nodiscard]] FoundFacts find_facts(
    pg::Session& session, const std::vector<SettleRow>& rows, const bar::Chosen* known = nullptr
);

/// A card, spelled as in the bar's table, at a tap. Without a time it asks for today's facts.
struct Probe {
    std::string card_uid;
    std::int64_t tap_id = 0;
    std::optional<std::int64_t> at_us;

    bool operator<(const Probe& other) const {
        return std::tie(at_us, tap_id, card_uid) <
               std::tie(other.at_us, other.tap_id, other.card_uid);
    }
};

/// Returns the facts for each probe, in order.
[[nodiscard]] std::vector<Facts> probe_facts(
    pg::Session& session, const bar::Rules& rules, const std::vector<Probe>& probes
);

/// Returns a keg with its price at that time. The rules must have the section `keg`.
[[nodiscard]] std::optional<Keg> find_keg(
    pg::Session& session,
    const bar::Rules& rules,
    const std::string& keg_id,
    std::optional<std::int64_t> at_us
);

/// What the bar's pours have under these client_tx_ids, which outlive the answer.
[[nodiscard]] std::unordered_map<std::string_view, ExistingPour> find_pours(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string_view>& ids
);

/// Card and tap of a row that the validator refused, if they can be read and looked up: its visit
/// is found by them.
[[nodiscard]] std::optional<CleanPour> place_of_refused(const SettleRow& row);

/// The card, tap and volume that a refused row names, as far as they can be read; for comparing it
/// with a pour of the same id. nullopt when one of them is missing or mistyped.
[[nodiscard]] std::optional<CleanPour> readable_part(const RawPour& raw);

}  // namespace tapline::settle
