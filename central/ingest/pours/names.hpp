// The names of guests and beers, and the spellings of cards. Names are empty if the rules lack the
// section `guests` or `kegs`, or if the role may not read it. These functions need none of
// tapline's tables.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::pours {

inline constexpr std::int64_t max_matching_guests = 200;

using NamesByKey = std::map<std::string, std::string>;

[[nodiscard]] NamesByKey guest_names(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string>& guest_ids
);

[[nodiscard]] NamesByKey beer_names(
    pg::Session& session, const bar::Rules& rules, const std::vector<std::string>& keg_ids
);

/// Returns the guest with this key, or else those whose names contain every word of `text` in any
/// case. Throws Error{usage, "too_many_guests"} above max_matching_guests.
[[nodiscard]] NamesByKey find_guests(
    pg::Session& session, const bar::Rules& rules, const std::string& text
);

/// Whether both have the same words, in any order and case.
[[nodiscard]] bool is_whole_name(std::string typed, std::string name);

/// Like find_guests(), but prefers a whole name, and throws Error{usage, "ambiguous_guest"} if more
/// than one guest remains.
[[nodiscard]] NamesByKey find_one_guest(
    pg::Session& session, const bar::Rules& rules, const std::string& text
);

/// Each is named as in "Tap 1: Pils".
[[nodiscard]] NamesByKey kegs_on_tap(
    pg::Session& session, const bar::Rules& rules, std::int64_t limit
);

/// Returns the key of the keg that a person means: by its key, by the end of it, or, if it is on a
/// tap now, by its beer, the tap's name or "tap N". A text that may be a key is returned as it is.
/// Throws Error{usage, "unknown_keg" | "ambiguous_keg"}.
[[nodiscard]] std::string find_keg_key(
    pg::Session& session, const bar::Rules& rules, const std::string& text
);

/// Returns the usual spellings of a card: in either case, and with or without separators.
[[nodiscard]] std::vector<std::string> usual_spellings(const std::string& card);

/// Returns the card as the bar's table spells it, or nothing. It reads all cards.
[[nodiscard]] std::vector<std::string> stored_spellings(
    pg::Session& session, const bar::Rules& rules, const std::string& card
);

/// Whether it is the four characters that a masked card shows.
[[nodiscard]] bool is_card_ending(std::string_view text);

}  // namespace tapline::pours
