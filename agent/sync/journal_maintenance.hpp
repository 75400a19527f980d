// The rare work on a journal's files: migration, salvage, a replaced file, and the notes beside it.
#pragma once

#include <optional>
#include <string>

#include <boost/asio/any_io_executor.hpp>

#include "common/wire/wire.hpp"

namespace tapline::sync {

/// Works on the journal by its path. The Syncer decides when, and closes the journal first where a
/// call needs that. agent/service/file_maintenance.hpp has the implementation.
///
/// Calls that may take minutes run on thread(), one at a time, so that other journals are served
/// meanwhile. They throw Error if they fail. A failure or a kill leaves the old journal or the new
/// one, each with all its pours, and the next call continues.
class JournalMaintenance {
  public:
    JournalMaintenance() = default;
    virtual ~JournalMaintenance() = default;
    JournalMaintenance(const JournalMaintenance&) = delete;
    JournalMaintenance& operator=(const JournalMaintenance&) = delete;

    [[nodiscard]] virtual boost::asio::any_io_executor thread() const = 0;

    // These run on thread(), while the journal is closed.

    /// Takes a verified backup, and migrates the journal to the revision `target`.
    virtual void upgrade(const std::string& target) = 0;
    /// Migrates a newer agent's journal to the newest revision that we know, and returns that.
    virtual std::string downgrade() = 0;
    /// Replaces a damaged journal by what can be read of it. Returns a report for the log.
    virtual std::string salvage() = 0;
    /// Restores our shape of `pours` after the tap's program has migrated it. Returns false if the
    /// unknown shape has another cause.
    virtual bool take_table_back() = 0;

    /// Reads the whole file on thread(), also while the journal is open. Returns the damage, or ""
    /// if it found none or couldn't finish.
    virtual std::string find_damage() = 0;

    /// Ends find_damage() and take_table_back(), now and from now on. Any thread may call it.
    virtual void cancel() = 0;

    // These are short, and run on the storage thread.

    /// Stores central's revisions for the commands that run without a network.
    virtual void remember_central(
        const std::string& revision,
        const std::string& journal_minimum,
        const std::optional<wire::UserRevisionDirectives>& user
    ) = 0;
    /// Tells the endpoint that a hold has begun or ended. A failure is only logged.
    virtual void set_hold(bool on_hold) = 0;
    [[nodiscard]] virtual bool is_missing() const = 0;
    /// Whether the path names a copy that is completely written. The journal must be closed,
    /// because closing a second descriptor would drop SQLite's locks.
    [[nodiscard]] virtual bool is_whole_copy() const = 0;

    // These don't block, and run on the syncer's executor.

    /// Returns the revision to which a journal at `current` may go now, or "" if it stays.
    [[nodiscard]] virtual std::string upgrade_target(
        const std::string& current, const std::string& central_revision
    ) const = 0;
    /// Asks for a new process, because this one's sandbox keeps it out of the journal's directory.
    virtual void request_restart() = 0;
};

}  // namespace tapline::sync
