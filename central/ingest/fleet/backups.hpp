// A journal may be pruned up to the cursor of a verified backup. Cursors are recorded before the
// backup is taken, so the backup contains at least those pours. Once any central has a copy
// command, the backup must also have been copied off its machine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

/// Announcements older than this are forgotten with the next one.
inline constexpr int backup_days = 400;

struct BegunBackup {
    std::string id;
    std::int64_t journals = 0;  ///< epochs whose cursor was written down
};

/// False for a standby, and for a database that tapline hasn't adopted.
[[nodiscard]] bool records_backups(pg::Session& session);

/// Durable when it returns. The dump must begin after that.
[[nodiscard]] BegunBackup begin_backup(
    pg::Session& session, const std::string& note, const std::string& who
);

/// Moves prunable_through of each epoch to what the backup holds: never past its cursor, never
/// back. Returns how many moved, which is 0 if a copy is required. Error{usage, "unknown_backup"}.
[[nodiscard]] std::int64_t mark_backup_verified(
    pg::Session& session, const std::string& id, const std::string& who
);

/// Moves prunable_through likewise. nullopt: this database knows no such verified backup.
[[nodiscard]] std::optional<std::int64_t> mark_backup_copied(
    pg::Session& session, const std::string& id
);

/// Lowers prunable_through to what the remaining backups hold. It needs t0023_checks, and an open
/// transaction.
void withdraw_pruning(pg::Session& session);

/// The requirement is kept in the database, so that it binds every central.
[[nodiscard]] bool is_copy_required(pg::Session& session);
void set_copy_required(pg::Session& session, bool required);

/// Whether the last copy's command only exited with 0, so that nobody knows if it arrived.
void set_copy_unchecked(pg::Session& session, bool is_unchecked);

/// It becomes a problem unless set_copy_error() follows within an hour.
void note_copy_begun(pg::Session& session);

/// Why the last copy failed, for the list of problems. Empty: it succeeded.
void set_copy_error(pg::Session& session, const std::string& message);

struct ListedBackup {
    std::string id;
    std::string begun_at;
    std::string begun_by;
    std::string note;
    std::string verified_at;  ///< "" until then
    std::string verified_by;
    std::int64_t journals = 0;
};

/// The newest first, at most 100.
[[nodiscard]] std::vector<ListedBackup> list_backups(pg::Session& session);

}  // namespace tapline::fleet
