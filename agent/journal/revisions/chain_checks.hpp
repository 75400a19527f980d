// Checks whether a journal may move along a chain of the user's revisions. Each function that
// refuses throws Error{refused}.
#pragma once

#include <cstddef>
#include <vector>

#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/adoption/raise.hpp"

namespace tapline::journal {

/// Throws "not_adopted", and FileError{"unknown_shape"}.
void require_adopted(Database& database);

/// How many of the applied revisions are the chain's, by digest.
[[nodiscard]] std::size_t common_length(
    const UserRevisionState& state, const std::vector<revision::Revision>& chain
);

/// Throws "revision_changed" unless all of them are.
void require_same_chain(
    const UserRevisionState& state, const std::vector<revision::Revision>& chain
);

/// False if that revision is already the head. Throws "revision_changed" if it doesn't follow the
/// head, and "half_done" if the head's downgrade is unfinished.
[[nodiscard]] bool needs_upgrade(const UserRevisionState& state, const LogEntry& next);

/// Throws "central_not_ready". A journal that has never met a central passes: it is a developer's,
/// or part of a new image.
void require_central(const revision::Revision& revision, const CentralWord& central);

/// Throws "irreversible" and "below_minimum".
void require_revertible(const LogEntry& applied, const CentralWord& central);

}  // namespace tapline::journal
