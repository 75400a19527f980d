// The guests and kegs that a gap has lost, as far as resent pours name them. Staff enter them again
// under new keys, and one decision then covers all pours of each.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/settle/quarantine/quarantine.hpp"

namespace tapline::settle {

/// One transaction decides on at most this many. The rest stay listed.
inline constexpr std::size_t max_replaced_pours = 500;

enum class LostKind { keg, guest };

struct LostEntry {
    LostKind kind = LostKind::keg;
    std::string key;
    std::vector<std::int64_t> ids{};  ///< of its waiting pours, ascending
    std::set<std::string> cards{};
    std::set<std::int64_t> tap_ids{};
    std::int64_t from_us = INT64_MAX;
    std::int64_t until_us = INT64_MIN;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;  ///< of the first charges
    /// A hint: who has got its first pour's card since, or the keg that has come onto that tap.
    std::string current_key{};
    /// What an operator has named instead. That can be changed while the pours wait.
    std::string named_key{};
    std::vector<std::string> keys{};  ///< what each of `ids` names now
};

/// Kegs come first, because a pour is charged only once it has both. It reads the oldest max_listed
/// resent pours. Call it outside a transaction.
[[nodiscard]] std::vector<LostEntry> list_lost_entries(pg::Session& session);

struct Replacement {
    std::int64_t id = 0;  ///< any waiting pour of the lost entry
    LostKind kind = LostKind::keg;
    std::string new_key;
};

/// Gives the new key to all pours of the entry, and retries them at their first charges. One that
/// still waits keeps the new key. Everything is rolled back unless `agrees` accepts the results.
/// Throws Error{usage, "not_lost" | "unknown_guest" | "unknown_keg"}, and as the decisions in
/// quarantine.hpp.
[[nodiscard]] std::vector<Preview> replace_lost_entry(
    pg::Session& session,
    const Replacement& replacement,
    const OperatorWord& word,
    const std::function<bool(const std::vector<Preview>&)>& agrees
);

}  // namespace tapline::settle
