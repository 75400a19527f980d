// One journal at revision j0001 or later, as the agent works with it while the tap's program
// writes.
//
// Every call blocks on the disk: only the storage thread may make one. One connection, one thread.
// All SQL on `pours` is in rows.cpp. Errors: Error{storage*} with the file's name and what to do.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/pour_log.hpp"
#include "agent/journal/pours/clock_reading.hpp"
#include "agent/journal/pours/values.hpp"
#include "common/pour.hpp"
#include "common/row_hash.hpp"
#include "common/system/clock.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

/// What a journal tells without being changed.
class JournalReader {
  public:
    /// Beside a running agent, whose lock it doesn't take. Throws as Journal::open does, but never
    /// refused/"locked".
    [[nodiscard]] static std::unique_ptr<JournalReader> look(const std::filesystem::path& file);

    virtual ~JournalReader() = default;
    JournalReader() = default;
    JournalReader(const JournalReader&) = delete;
    JournalReader& operator=(const JournalReader&) = delete;

    [[nodiscard]] virtual Identity identity() = 0;
    [[nodiscard]] virtual Counts counts() = 0;

    /// As PourLog::next_batch.
    [[nodiscard]] virtual std::optional<wire::Batch> next_batch(
        Seq after, const RowHash& previous, BatchLimits limits
    ) = 0;

    /// The journal's user revisions, for a hello. Pours after `acked` count as unacknowledged.
    [[nodiscard]] virtual wire::UserRevisionReport user_revisions(Seq acked) = 0;

    /// The taps of the newest 200 pours, ascending. `only_unsettled` leaves out those whose pours
    /// central has all settled.
    [[nodiscard]] virtual std::vector<std::int64_t> newest_taps(bool only_unsettled) = 0;

    /// The chain at `seq`, from stored hashes and the rows between; nullopt when rows that are
    /// needed for it have been pruned, or seq > max_seq.
    [[nodiscard]] virtual std::optional<RowHash> hash_at(Seq seq) = 0;
};

class Journal : public JournalReader, public PourLog {
  public:
    using PourLog::next_batch;

    /// Opens a journal that is at j0001 or later; takes the lock `<realpath>.tapline.lock` first.
    /// Throws refused/"not_adopted" (run `tapline-agent journal adopt`), refused/"wrong_owner",
    /// refused/"locked" (another agent), storage_corrupt/….
    /// keep_unsent puts its copy into `spare_directory` if the journal's own takes none.
    [[nodiscard]] static std::unique_ptr<Journal> open(
        const std::filesystem::path& file, const std::filesystem::path& spare_directory = {}
    );

    /// Whoever worked with it last was killed, or lost power; or a statement of the tap's fails
    /// (docs/reference/salvage.md).
    [[nodiscard]] virtual bool needs_check() = 0;

    /// Changes whenever another connection has committed (PRAGMA data_version); no disk write.
    [[nodiscard]] virtual std::int64_t data_version() = 0;

    /// The process that has a write transaction open now (lock_holder.hpp); no disk write.
    [[nodiscard]] virtual std::optional<std::int64_t> writer() = 0;

    /// Another journal mode was found when it was opened, and WAL set again.
    [[nodiscard]] virtual bool left_wal_mode() const = 0;

    /// Saves the pours of a file that was removed, or restores tapline's triggers after a schema
    /// change. Returns true if the journal must be reopened: the path names another file, or its
    /// -wal does and all pours of ours are acked.
    [[nodiscard]] virtual bool maintain_file() = 0;
    /// Its name, or that of its -wal, no longer leads to what is open.
    [[nodiscard]] virtual bool is_displaced() const = 0;

    /// When the path names another file by now, or none: rows behind `acked` are nowhere but in the
    /// one that is open, and go with it. They are kept in a copy of it beside the path; its name,
    /// or
    /// "" when there was nothing to keep. Throws storage*: keep it open and try again.
    [[nodiscard]] virtual std::string keep_unsent(Seq acked) = 0;

    /// The kernel has given up writing to the file's card (mount.hpp): nothing tells an agent that
    /// has nothing to write.
    [[nodiscard]] virtual bool read_only() const = 0;

    /// A technician who wants a pour sent again sets it to `new`; when it is settled already, that
    /// only makes the tap refuse the next guest. Confirms such rows again: the newest when the file
    /// is opened, a bounded number more with each call.
    virtual Marked heal_settled() = 0;

    /// Writes a pour and takes it back, which reaches no disk: meets a page that keeps the tap from
    /// pouring, while nothing else reads it. Throws as the tap would.
    virtual void try_pour() = 0;

    /// heal_settled begins anew with the next call: somebody has changed rows.
    virtual void look_again() = 0;

    /// Places of this file's chain by which central finds the last pour in common: stored ones, the
    /// acked one, and some rows after it. Ascending, at most `limit`.
    [[nodiscard]] virtual std::vector<wire::ChainPoint> chain_points(std::int64_t limit) = 0;

    /// The epoch that central granted, and its cursor, in one transaction: power may fail at any
    /// time. grant.hash is this file's chain at grant.cursor (the caller has compared them).
    virtual void start_epoch(const wire::EpochGrant& grant) = 0;

    /// This file is a copy of another controller's journal, and continues under its own id. Its
    /// quarantined pours become `confirmed`, because the original answers for them.
    virtual void change_id(const wire::NewJournal& granted) = 0;

    /// How far central allows pruning; never past the cursor.
    virtual void note_prunable(Seq through) = 0;

    /// Removes pours that needn't be kept (retention.hpp), at most order.rows of them.
    virtual Pruned prune(const PruneOrder& order) = 0;

    /// Before an orderly stop: the running time counts for the ages of pours.
    virtual void note_running(std::chrono::seconds running) = 0;

    /// Copies WAL pages back while a sibling connection holds the write lock, so that the writer's
    /// own checkpoint can't run at the same time (the WAL-reset bug of SQLite before 3.51.3). Gives
    /// up at once when somebody writes. Returns WAL pages left.
    virtual std::int64_t checkpoint() = 0;

    /// From now on the journal compares new rows with this clock. Acks, marks and checkpoints store
    /// the result. It doesn't write, and repeating it has no effect.
    virtual void watch_clock(const ClockSource& source) = 0;

    /// Doesn't write. Returns whether the measurement is worth a call of note_clock().
    virtual bool add_clock_measurement(const ClockMeasurement& measured) = 0;

    /// Stores a new boot, step or measurement at once. Returns false if there was nothing to write.
    virtual bool note_clock() = 0;
};

}  // namespace tapline::journal
