// Reads and writes the journal's notes on boots: tapline_clock, which older agents use too, and the
// clock's part of the evidence tables.
#pragma once

#include <cstddef>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/pours/boot_clock.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

inline constexpr std::size_t max_boots_kept = 64;

/// Oldest first.
[[nodiscard]] std::vector<BootClock> read_boots(Database& database);

/// Replaces all stored boots, in the caller's transaction.
void write_boots(Database& database, const std::vector<BootClock>& boots);

/// Stores only boot.latest, in the caller's transaction. `previous` is the seq that it replaces.
void write_observation(Database& database, const BootClock& boot, Seq previous);

/// The boots in which rows first..last were written, oldest first.
[[nodiscard]] std::vector<wire::Boot> boots_between(
    const std::vector<BootClock>& boots, Seq first, Seq last
);

}  // namespace tapline::journal
