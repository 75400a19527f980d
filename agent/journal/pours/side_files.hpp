// Small files beside a journal, which the agent and the endpoint share. They are no tables,
// because a write to the journal would compete with the tap for its lock. Losing one of them loses
// no pour. `journal` is the file's real path.
#pragma once

#include <filesystem>
#include <set>
#include <string>

namespace tapline::journal {

/// JOURNAL.tapline.hold exists while central's last answer was a hold. Returns false on a failure.
[[nodiscard]] bool set_hold_marker(const std::filesystem::path& journal, bool on_hold);
[[nodiscard]] std::string hold_marker_path(const std::filesystem::path& journal);
[[nodiscard]] bool has_hold_marker(const std::filesystem::path& journal);

/// JOURNAL.tapline.booked has a line with the id of each waiting pour that the backend has charged.
/// An unreadable file lists none, so that its pours count against their guests' credit again.
[[nodiscard]] std::set<std::string> read_booked_ids(const std::filesystem::path& journal);
/// An empty list removes the file. Returns false on a failure.
[[nodiscard]] bool write_booked_ids(
    const std::filesystem::path& journal, const std::set<std::string>& ids
);

/// JOURNAL.tapline.failing has the cause of a run of failed authorisations, while that lasts.
[[nodiscard]] std::string read_failed_authorisations(const std::filesystem::path& journal);
/// An empty text removes the file. Returns false on a failure.
[[nodiscard]] bool write_failed_authorisations(
    const std::filesystem::path& journal, const std::string& text
);

}  // namespace tapline::journal
