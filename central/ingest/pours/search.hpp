// Finds settled pours. It only reads, inside or outside a transaction.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/bar_days.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"

namespace tapline::pours {

inline constexpr std::int64_t max_page_size = 1'000;

/// A pour must match every member that is set. Guest and amount match both what was charged at
/// first and what is charged now, so that a disputed pour can still be found after its correction.
struct Filter {
    std::string id;     ///< the bar's key, the tap's client_tx_id, the short id or the ReceiptId
    std::string card;   ///< in any spelling
    std::string guest;  ///< a key, or parts of a name
    std::optional<std::int64_t> tap_id;
    std::optional<std::int64_t> from_us;
    std::optional<std::int64_t> until_us;  ///< exclusive
    /// The time for each bar, in place of from_us and until_us. Other bars don't match.
    std::vector<BarDay> days;
    bool is_one_bar = false;  ///< false if `days` has every bar
    std::optional<std::int64_t> min_cents;
    std::optional<std::int64_t> max_cents;
    settle::Flags flags = 0;  ///< any of these
    bool unseen = false;      ///< only pours with an unseen flag, among `flags` if those are set
    bool corrected = false;   ///< only pours with a correction
    std::string after;        ///< `next` of the previous page
    std::int64_t limit = 50;  ///< from 1 to max_page_size
};

/// Sets the filter's days from one for every bar. Throws Error{usage, "unknown_bar"}.
void set_days(Filter& filter, std::vector<BarDay> days, const std::optional<std::string>& bar_name);

struct SearchPage {
    std::vector<SettledPour> pours;  ///< the newest first
    std::string next;                ///< safe in a URL; empty on the last page
};

/// Throws Error{usage, "bad_page" | "too_many_guests"}, and as Store::require for a card or tap.
[[nodiscard]] SearchPage search(const Store& store, const Filter& filter);

/// `id` is as in Filter. Throws Error{usage, "no_such_pour" | "ambiguous_pour"}.
[[nodiscard]] SettledPour find_pour(const Store& store, const std::string& id);

/// Returns the end of a UUID, which Filter::id accepts too, and any other key whole.
[[nodiscard]] std::string short_key(const std::string& key);

}  // namespace tapline::pours
