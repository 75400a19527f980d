// The log of the user's revisions in a journal. It is apart from tapline_revision, so an agent that
// knows nothing of user revisions still finds the journal at j0001.
#pragma once

#include <chrono>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/ledger.hpp"

namespace tapline::journal {

/// Has the columns of tapline_revision. `found` and `current_after` are "" for the base.
inline constexpr std::string_view user_log_table = "_tapline_user_revision";

struct UserRevisionState {
    /// Every upgrade, downgrade and stamp, oldest first.
    std::vector<LogEntry> log;
    /// The entries of the revisions that are in force, oldest first.
    std::vector<LogEntry> applied;
    /// A revision that commits in pieces and was interrupted, or is running; else empty.
    std::string unfinished;

    /// Empty at the base.
    [[nodiscard]] std::string head() const;
    [[nodiscard]] std::vector<std::string> ids() const;
    [[nodiscard]] std::string chain_digest() const;
    /// The newest applied revision that has been in force ever since that pour was written. It is
    /// the head for a seq that no pour has yet.
    [[nodiscard]] std::string revision_at(Seq seq) const;
};

/// Empty if the journal has no such log. It doesn't write.
[[nodiscard]] UserRevisionState read_user_state(Database& database);
/// The same as the file's owner, also beside a running agent.
[[nodiscard]] UserRevisionState read_user_state(const std::filesystem::path& file);

/// One section of a revision, with what the log records about it.
struct Migration {
    enum class Kind {
        upgrade,
        downgrade,
        undo,  ///< the downgrade of a half-applied revision, which skips statements that fail
    };

    Kind kind = Kind::upgrade;
    LogEntry entry;  ///< revision, revises, digest and downgrade_sql
    revision::Section section;
    std::size_t next_statement = 0;  ///< those before it are committed
    std::string file{};              ///< empty if the section comes from the log
};

[[nodiscard]] Migration upgrade_of(const revision::Revision& revision);
/// Uses the stored SQL. Throws refused/"irreversible".
[[nodiscard]] Migration downgrade_of(const LogEntry& entry);

/// The unfinished migration, without its section.
[[nodiscard]] std::optional<Migration> read_progress(Database& database);

// These write in the caller's transaction.

void save_progress(Database& database, const Migration& migration, std::size_t next_statement);
void clear_progress(Database& database);
/// Moves the head and clears the progress. An undo leaves no entry, as its upgrade has none.
void log_migration(Database& database, const Migration& migration, std::chrono::milliseconds took);
void log_stamp(Database& database, const LogEntry& entry, revision::Direction direction);

}  // namespace tapline::journal
