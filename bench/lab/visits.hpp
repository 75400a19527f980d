// The measured bar at its revision 0016, where a pour belongs to a visit and is authorised first.
//
// The backend locks a visit to one tap until its pour is settled, and reuses the pending row. While
// central is away, a guest therefore stays at one tap, and all their pours share one pending row.
#pragma once

#include <cstdint>
#include <string>

#include "bench/lab/bar.hpp"

namespace tapline::bench {

class PgConnection;

enum class BarRevision : std::uint8_t { r0001, r0016 };

inline constexpr int visits_per_tap = 40;

[[nodiscard]] std::string open_visit_id(int guest);
[[nodiscard]] std::string pending_pour_id(int guest);

/// The pours of the journal with this index. At 0001 every guest uses every tap.
[[nodiscard]] PourSource journal_source(BarRevision revision, int journal);

/// Takes a bar of seed_bar() to 0016. Each card gets an open visit and ten closed ones.
void upgrade_bar_to_0016(PgConnection& connection);

/// Leaves a lock and a pending row for each guest among the next `rows` pours of `source`.
void authorise_pours(PgConnection& connection, PourSource source, std::int64_t rows);

/// Counts pending rows, locked visits, pours without a visit and pours unknown to the till.
[[nodiscard]] std::int64_t count_unfinished(PgConnection& connection);

}  // namespace tapline::bench
