// Changes for the page. They are read from this machine's mirror of the records. What the page
// shows is also copied into tapline.change_copy, for centrals that can't use the shared records,
// such as older ones. Blocking.
#pragma once

#include <utility>

#include "central/db/pg/session.hpp"
#include "central/web/data/facts.hpp"

namespace tapline::page {

inline constexpr std::size_t max_changes = 100;
/// Of the SQL, the review and the report, each.
inline constexpr std::size_t max_change_text_bytes = std::size_t{256} * 1024;

/// The newest changes of this database, newest first, with times in the session's zone.
[[nodiscard]] std::vector<ChangeSummary> read_changes(
    pg::Session& session, const std::string& directory, std::size_t most
);

/// Error{usage, "not_found"}.
[[nodiscard]] std::pair<ChangeSummary, ChangeDetails> read_change(
    pg::Session& session, const std::string& directory, const std::string& id
);

/// Writes only those that differ from their copy.
void copy_changes(pg::Session& session, const std::string& directory);

}  // namespace tapline::page
