// Removes tapline from a database and leaves every row of the bar (docs/guides/leaving.md).
// Blocking.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::setup {

[[nodiscard]] bool is_installed(pg::Session& session);

/// What would be left behind. An operator may force the removal despite it.
struct Leftover {
    std::string kind;  ///< handed_over, waiting_pours, quarantine or function
    std::string subject;
    std::string message;

    bool operator==(const Leftover&) const = default;
};

inline constexpr std::int64_t max_leftovers_of_a_kind = 10'000;

/// Throws Error{refused, "behind_head" | "hold_open" | "conversion_open" | "dependent_objects" |
/// "too_many_leftovers"} for what can't be forced.
[[nodiscard]] std::vector<Leftover> find_leftovers(pg::Session& session);

/// The number of rows in each table of tapline's books.
using RecordCounts = std::map<std::string, std::int64_t>;

struct UninstallRehearsal {
    RecordCounts records;
    std::int64_t tables = 0;  ///< of the bar, whose rows were compared
    std::vector<std::string> statements;
};

/// Removes tapline from a restored copy. Throws Error{refused, "rehearsal_failed"} if that changes
/// a row of the bar.
[[nodiscard]] UninstallRehearsal rehearse_uninstall(pg::Session& copy);

/// In one transaction. Throws Error{refused, "changed_since_backup"} unless the books and the
/// leftovers are still those that the operator has confirmed.
void uninstall(
    pg::Session& session, const RecordCounts& backed_up, const std::vector<Leftover>& confirmed
);

}  // namespace tapline::setup
