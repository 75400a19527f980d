// Carries pours settled since the backup into a restored database. They keep their original
// charges, regardless of the prices, kegs and cards in the backup.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::settle {

/// What was taken over before the pours.
struct TakenOver {
    std::set<std::string> guests;                       ///< whole, with their balance of now
    std::set<std::string> kegs;                         ///< whole, with their volume of now
    std::map<std::string, std::int64_t> paid_in_cents;  ///< by guest: top-ups without their effect
};

struct Carried {
    std::int64_t pours = 0;
    std::int64_t charged_cents = 0;
    /// Journals with a pour that the other database can't take: its guest, card, tap or keg isn't
    /// there, or a program of the bar has deleted it. They have to send again from the backup's
    /// cursor on, and those pours are charged then: a guest or keg that was taken over whole gets
    /// them back.
    std::vector<std::string> again;
};

/// Whether they come along, or all of them are sent again.
enum class Pours { taken, sent_again };

/// Authorisations in a restored backup: their pours come along, or are settled without them. Before
/// the others.
void drop_open_pours(pg::Session& session);

/// Pours with their receipts from `from` into `to`, a restored backup of it, and what they did to
/// guests and kegs. Both are at head and in a transaction (central/db/pg/row_copy.hpp);
/// running it again adds only what came since. Corrections and write-offs come along too.
Carried carry_pours(pg::Session& from, pg::Session& to, const TakenOver& before, Pours pours);

/// What the next pour is charged by, and staff change every day: who has a card and whether it is
/// locked, which keg is on a tap, which are empty, which visits are over. Of rows that both
/// databases have, `to` gets what `from` says. since: as for pg::add_new_rows. -> how many are
/// changed by it
inline constexpr const char* tables_with_states[] = {
    "public.guests", "public.cards", "public.kegs", "public.taps", "public.visits"};
std::int64_t carry_states(
    pg::Session& from,
    pg::Session& to,
    const std::string& table,
    const std::optional<std::string>& since
);

}  // namespace tapline::settle
