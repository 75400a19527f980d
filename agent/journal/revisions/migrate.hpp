// Applies and reverts the user's revisions on an adopted journal while the tap pours.
// docs/reference/journal-revisions.md lists the limits and the error codes.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/revisions/options.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

struct UserMigrateReport {
    std::string found;                   ///< the head before; empty for the base
    std::string current;                 ///< the head after
    std::vector<std::string> revisions;  ///< applied, reverted or stamped, in that order
    std::optional<std::filesystem::path> backup;
    std::int64_t steps = 0;  ///< transactions that filled or copied rows
    std::chrono::milliseconds longest_lock{0};
};

/// Whether an error of the functions below can pass by itself, so that the attempt is *waiting* and
/// is repeated. After any other error it has *failed*.
[[nodiscard]] bool is_waiting(const Error& error) noexcept;

// For the service, which is the file's owner and holds its FileLock. Each function opens a
// connection of its own, so the Journal may stay open on another thread. None of them checks
// `Requires Central` or central's minimum.

/// Applies one revision, whose parent must be the head, or resumes it.
UserMigrateReport apply_user_revision(
    const std::filesystem::path& file,
    const revision::Revision& revision,
    const UserMigrateOptions& options = {}
);

/// Reverts the unfinished revision if there is one, else the head, with the SQL in the journal.
UserMigrateReport revert_user_revision(
    const std::filesystem::path& file, const UserMigrateOptions& options = {}
);

/// The probe for a probation. Throws refused/"breaks_writer" if a write of the tap fails that
/// worked when the head was applied. Other errors say nothing about the tap. It commits nothing.
void probe_tap_writes(
    const std::filesystem::path& file, const std::vector<std::string>& writer_statements
);

// For commands. They become the file's owner and take its FileLock. `chain` is oldest first, and
// `target` is what revision::resolve_user_target takes.

/// Goes revision by revision, with one backup. A downgrade needs no `chain`. By what central last
/// reported, it throws refused/"central_not_ready" and "below_minimum".
UserMigrateReport migrate_user_file(
    const std::filesystem::path& file,
    const std::vector<revision::Revision>& chain,
    revision::Direction direction,
    std::string_view target,
    const UserMigrateOptions& options = {}
);

/// Records that the journal is at `target` without running any SQL, after a change by hand.
UserMigrateReport stamp_user_file(
    const std::filesystem::path& file,
    const std::vector<revision::Revision>& chain,
    std::string_view target
);

}  // namespace tapline::journal
