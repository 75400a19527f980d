// Spare copies of the pours that the agent has marked `held`.
//
// To the tap's program only `new` means unsent, so it may leave these pours out when it rebuilds
// the table. No trigger can prevent that. Both functions write in the caller's transaction.
#pragma once

#include <cstddef>
#include <span>

#include "agent/journal/file/database.hpp"
#include "agent/journal/pours/rows.hpp"

namespace tapline::journal {

/// Only this many of the newest rows can have a copy.
inline constexpr Seq max_held_copies = 10'000;
/// A larger pour is copied without its added columns, or else not at all.
inline constexpr std::size_t max_held_copy_bytes = 4'096;

void save_held_copies(Database& database, Rows& rows, std::span<const Seq> seqs);

void delete_held_copies(Database& database, Seq through);

}  // namespace tapline::journal
