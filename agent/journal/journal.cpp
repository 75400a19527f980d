#include "agent/journal/journal.hpp"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/checkpoint.hpp"
#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/database.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/file_key.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/reserve.hpp"
#include "agent/journal/file/restored.hpp"
#include "agent/journal/file/split_file_detector.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/pours/backlog.hpp"
#include "agent/journal/pours/batch_builder.hpp"
#include "agent/journal/pours/clock_tracker.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/pours/held_copies.hpp"
#include "agent/journal/pours/oversized_rows.hpp"
#include "agent/journal/pours/retention.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/pours/salvage_notes.hpp"
#include "agent/journal/pours/witness.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/replacement_monitor.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/added_columns.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/repair/manual_triggers.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "agent/journal/schema_guard.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"
#include "common/test_pour.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_data_version = "PRAGMA data_version";
/// A backlog fills the page cache (2 MB), which an idle agent needn't keep.
constexpr std::string_view sql_shrink = "PRAGMA shrink_memory";
constexpr std::string_view sql_page_size = "PRAGMA page_size";
constexpr std::string_view sql_page_count = "PRAGMA page_count";
constexpr std::string_view sql_free_pages = "PRAGMA freelist_count";
// A number with less than a tenth of the busiest tap's pours is a stray row, not one of our taps.
constexpr std::string_view sql_newest_taps =
    "WITH newest AS (SELECT tap_id, card_uid, seq, status FROM pours ORDER BY seq DESC LIMIT 200), "
    "poured AS (SELECT tap_id, count(*) AS n, "
    "sum(status IS NOT 'confirmed' OR seq > (SELECT acked_through FROM tapline_journal)) "
    "AS unsettled FROM newest "
    "WHERE typeof(tap_id) = 'integer' AND card_uid IS NOT ?1 GROUP BY tap_id) "
    "SELECT tap_id FROM poured WHERE n * 10 >= (SELECT max(n) FROM poured) "
    "AND unsettled >= ?2 ORDER BY tap_id";
constexpr std::string_view sql_change_id = "UPDATE tapline_journal SET journal_id = ?1, epoch = ?2";
constexpr std::string_view sql_journal_mode_now = "PRAGMA journal_mode";

/// What finds somebody writing is done a moment later; other journals wait for this thread, too.
constexpr std::chrono::milliseconds patience_with_writers{500};

/// Half of what the -wal holds then (least_wal_bytes).
constexpr std::int64_t longest_wal_in_little_room = 64;

/// Longer only after somebody kept it from being reset: the writer itself copies back 1000 pages.
constexpr std::int64_t usual_wal_bytes = std::int64_t{5} << 20U;

class SqliteJournal final : public Journal {
  public:
    enum class Access { look, work };

    /// name: the path as it was given, perhaps through symbolic links.
    SqliteJournal(const std::filesystem::path& file, std::filesystem::path name, Access access)
        : restored_(is_newer_than_its_lock(file)),
          lock_(access == Access::work ? std::make_unique<FileLock>(file) : nullptr),
          main_(key_of(file)),
          database_(lock_ ? Database(after_last_stop(file, *lock_)) : open_to_look(file)),
          left_wal_mode_(database_.text(sql_journal_mode_now) != "wal" && !restored_),
          revisions_(check_revision(database_, access == Access::work)),
          rows_(database_),
          cursor_(database_),
          witness_(file, rows_, cursor_),
          clock_(database_, rows_),
          retention_(file, cursor_.read().journal_id),
          reserve_(file),
          data_version_(database_.prepare(sql_data_version)),
          backlog_(database_, rows_, clock_),
          acked_at_start_(cursor_.read().acked_through),
          acked_before_(last_remembered_ack(database_)),
          salvaged_(salvage_epoch_due(database_) || drift_epoch_due(database_)),
          replacement_({database_, rows_, cursor_, witness_}, std::move(name), main_) {
        read_drift();
        if (access == Access::work) {
            checkpointer_.emplace(database_);
            replacement_.set_checkpoint([this] { copy_back(); });
            reserve_.keep();
            unless_busy([this] { static_cast<void>(heal_settled()); });
            database_.set_busy_timeout(patience_with_writers);
        } else {
            clock_.watch_if_current(system_clock_source());
        }
    }

    Identity identity() override {
        auto identity =
            database_.split() == FileSplit::blocks_reads ? witness_.known() : cursor_.read();
        identity.revision = revisions_.back().second;
        identity.salvaged = salvaged_;
        identity.drift = drift_;
        identity.acked_before = std::max(acked_before_, identity.acked_through);
        return identity;
    }

    Counts counts() override;

    std::int64_t data_version() override { return first_integer(data_version_); }

    Seq max_seq() override { return rows_.max_seq(); }

    bool needs_check() override {
        return lock_ && (lock_->left_behind() || trigger_error(database_, "pours"));
    }

    bool read_only() const override { return is_read_only(database_.file().parent_path()); }

    std::optional<std::int64_t> writer() override {
        // Not every write that met a reader is tried again. Its wait must end with that reader, or
        // the next reader would be given up on at once.
        if (!reader_of(database_.file())) {
            unless_busy([this] { database_.let_readers_end(); });
        }
        return writer_of(database_.file());
    }

    bool left_wal_mode() const override { return left_wal_mode_; }

    bool maintain_file() override {
        const FileState state = replacement_.poll();
        if (state == FileState::in_place) {
            unless_busy([this] { keep_guards(); });
        }
        return state == FileState::reopen;
    }

    bool is_displaced() const override { return replacement_.is_displaced(); }

    std::string keep_unsent(Seq acked) override { return replacement_.save_unsent(acked); }

    void set_spare_directory(const std::filesystem::path& directory) {
        replacement_.set_spare_directory(directory);
    }

    std::optional<wire::Batch> next_batch(Seq after, const RowHash& previous, BatchLimits limits)
        override;
    std::optional<RowHash> hash_at(Seq seq) override;

    std::vector<std::int64_t> newest_taps(bool only_unsettled) override;

    wire::UserRevisionReport user_revisions(Seq acked) override {
        const auto state = read_user_state(database_);
        const auto next = rows_.next_seqs(acked, rows_.max_seq(), 1);
        return {
            state.head(),
            state.chain_digest(),
            next.rows > 0 ? state.revision_at(next.last) : state.head()};
    }

    Marked mark_held(Seq through, std::int64_t limit) override {
        drop_notes_if_overwritten();
        if (const auto schema = schema_cookie(database_);
            schema != schema_ && !is_altered(database_)) {
            rows_.set_added(columns_to_send(database_, revisions_.back().second));
            schema_ = schema;
        }
        return backlog_.hold(cursor_.read().acked_through, through, limit, !reserve_.needed());
    }

    Marked heal_settled() override {
        const auto healed = backlog_.heal(acked_at_start_);
        database_.exec(sql_shrink);  // it has read pages that nobody needs again
        return healed;
    }

    void try_pour() override { backlog_.try_pour(); }

    void look_again() override { backlog_.look_again(cursor_.read().acked_through); }

    void record_ack(const AckRecord& ack) override;
    void move_cursor(Seq cursor, const RowHash& hash) override;
    std::vector<wire::ChainPoint> chain_points(std::int64_t limit) override;
    void start_epoch(const wire::EpochGrant& grant) override;
    void change_id(const wire::NewJournal& granted) override;
    void note_prunable(Seq through) override;

    std::int64_t checkpoint() override;

    void watch_clock(const ClockSource& source) override { clock_.watch(source); }

    bool add_clock_measurement(const ClockMeasurement& measured) override {
        return clock_.add_measurement(measured, rows_.max_seq() > cursor_.read().acked_through);
    }

    bool note_clock() override {
        drop_notes_if_overwritten();
        return clock_.save();
    }

    Pruned prune(const PruneOrder& order) override {
        return retention_.prune(database_, rows_, cursor_, order);
    }

    void note_running(std::chrono::seconds running) override { retention_.note_running(running); }

  private:
    /// Our notes don't describe the rows of another copy. The syncer reopens the file soon.
    void drop_notes_if_overwritten() {
        if (!witness_.is_ours()) {
            clock_.stop_watching();
        }
    }

    /// Comes after reading what goes to central, because another program may commit during the
    /// read.
    void refuse_misread() {
        if (database_.split() == FileSplit::blocks_reads) {
            throw split_error(database_.file(), FileSplit::blocks_reads);
        }
    }

    /// Once: a bar that keeps pictures there would fill the log.
    void tell_left_out(const LeftOut& cell) {
        if (!std::exchange(left_out_told_, true)) {
            spdlog::warn(
                "{}: pour {} goes to central without its added column {}, whose {} bytes make the "
                "row too large. Later pours that are too large are treated the same way, without a "
                "warning",
                database_.file().string(),
                cell.seq,
                printable(quote_name(cell.column)),
                cell.bytes
            );
        }
    }

    /// Skips the work while another program reads or writes. Each caller tries again later.
    template <typename Work>
    static void unless_busy(Work work) {
        try {
            work();
        } catch (const Error& failure) {
            if (failure.kind() != ErrorKind::storage_busy) {
                throw;
            }
        }
    }

    /// A tap that rebuilds `pours` drops our triggers with it.
    void keep_guards() {
        const auto schema = schema_cookie(database_);
        if (schema == guarded_schema_) {
            return;
        }
        if (lock_ && witness_.is_ours() && read_revision_starts(database_) == revisions_) {
            guard_pours(database_, revisions_.back().second);
            remember_manual_triggers(database_, find_manual_triggers(database_));
            read_drift();
        }
        guarded_schema_ = schema;
    }

    void read_drift() {
        const auto drift = recent_drift(database_);
        drift_ = drift ? drift->describe() : "";
    }

    std::int64_t copy_back();
    void save_unmarked_rows();
    void confirm_in_steps(const AckRecord& ack, Seq acked);
    void confirm_in_steps(Seq after, Seq through, Manners manners);
    void requeue_quarantined(Seq after, Seq through, Manners manners);

    bool restored_;                   ///< a copy was put here; copies aren't in WAL mode
    std::unique_ptr<FileLock> lock_;  ///< nullptr: for looking only
    std::optional<FileKey> main_;
    Database database_;
    bool left_wal_mode_;
    RevisionStarts revisions_;
    Rows rows_;
    Cursor cursor_;
    Witness witness_;
    ClockTracker clock_;
    std::optional<Checkpointer> checkpointer_;  ///< nullopt: for looking only
    Retention retention_;
    Reserve reserve_;
    Statement data_version_;
    Backlog backlog_;
    Seq acked_at_start_ = 0;
    Seq acked_before_ = 0;  ///< counts only while the cursor is below it
    bool salvaged_;
    std::string drift_;
    bool left_out_told_ = false;
    std::int64_t schema_ = -1;  ///< for which rows_ knows the added columns
    std::int64_t guarded_schema_ = -1;
    ReplacementMonitor replacement_;
};

Counts SqliteJournal::counts() {
    const auto identity = cursor_.read();
    Counts counts;
    counts.max_seq = rows_.max_seq();
    counts.depth = backlog_.depth(identity.acked_through, counts.max_seq);
    if (counts.depth > 0) {
        counts.oldest_recorded_at = oldest_recorded_at(rows_, identity, counts.max_seq);
    }
    counts.wal_pages = checkpointer_ ? checkpointer_->pages_left()
                                     : wal_position(JournalPaths(database_.file()).wal()).frames;

    const auto page_bytes = database_.integer(sql_page_size);
    counts.file_bytes = database_.integer(sql_page_count) * page_bytes;
    counts.reusable_bytes = database_.integer(sql_free_pages) * page_bytes;
    counts.rows_kept = counts.max_seq - identity.pruned_through;
    const auto free_bytes = free_bytes_beside(database_.file());
    counts.free_bytes = free_bytes.value_or(0);
    counts.free_bytes_known = free_bytes.has_value();
    return counts;
}

std::optional<wire::Batch> SqliteJournal::next_batch(
    Seq after, const RowHash& previous, BatchLimits limits
) {
    keep_guards();
    auto snapshot = hold_snapshot(database_);
    // Somebody may add or drop a column at any time; each changes the schema's number.
    if (const auto schema = schema_cookie(database_); schema != schema_) {
        if (schema != guarded_schema_) {
            refuse_altered(database_);
        }
        rows_.set_added(columns_to_send(database_, revisions_.back().second));
        schema_ = schema;
    }
    BatchBuilder builder(
        after, previous, limits, read_charge_evidence(database_, after, limits.rows)
    );
    if (lock_) {
        builder.on_oversized([this](const RawPour& row) {
            save_oversized_row(database_.file(), row);
        });
    }
    std::optional<wire::Batch> batch;
    std::string revision;
    // A hole may reach to the line between two revisions: the batch then begins with that hole and
    // holds the next revision's rows.
    for (Seq from = after; !batch && from < rows_.max_seq();) {
        const auto [name, last] = revision_of(revisions_, from + 1);
        rows_.read_whole(from, last, [&](RawPour&& pour) { return builder.add(std::move(pour)); });
        batch = builder.finish();
        revision = name;
        from = last;
    }
    snapshot.reset();
    refuse_misread();
    if (!batch) {
        return std::nullopt;
    }
    if (builder.left_out()) {
        tell_left_out(*builder.left_out());
    }
    if (lock_) {  // beside a running agent its cursor moves
        witness_.check({after, previous});
        witness_.read(builder.hash_before_last(), {batch->last_seq, batch->hash});
    }
    const auto identity = cursor_.read();
    batch->journal_id = identity.journal_id;
    batch->epoch = identity.epoch;
    batch->revision = revision;
    batch->boots = clock_.boots_of(batch->rows.front().seq, batch->last_seq);
    batch->clock = {SystemClock().now_utc().time_since_epoch().count(), boot_id()};
    batch->released_through = identity.released_through;
    batch->acked_before = std::max(acked_before_, identity.acked_through);
    return batch;
}

std::optional<RowHash> SqliteJournal::hash_at(Seq seq) {
    if (seq < 0 || seq > rows_.max_seq()) {
        return std::nullopt;
    }
    auto point = cursor_.nearest(seq);
    if (point.seq < std::min(cursor_.pruned_through(), seq)) {
        return std::nullopt;
    }
    rows_.read(point.seq, seq, [&](RawPour&& pour) {
        point.hash = next_hash(point.hash, pour);
        return true;
    });
    refuse_misread();
    return point.hash;
}

std::vector<std::int64_t> SqliteJournal::newest_taps(bool only_unsettled) {
    return all_integers(database_.prepare(sql_newest_taps)
                            .bind(1, test_card_uid)
                            .bind(2, std::int64_t{only_unsettled ? 1 : 0}));
}

std::int64_t SqliteJournal::checkpoint() {
    // A -wal that grows on is worse for the tap than one refused write: its own checkpoint comes
    // then.
    if (checkpointer_->pages_left() <= longest_wal_frames / 2) {
        database_.let_readers_end();
    }
    // Who begins the -wal anew syncs its header under the write lock, so it had better not be us.
    if (checkpointer_->pages_left() > 0) {
        save_unmarked_rows();
        reserve_.hold_pages(database_);
    }
    auto pages_left = copy_back();
    if (pages_left > 0) {
        return pages_left;
    }
    const auto missing = reserve_.keep();
    const auto wanted =
        std::clamp(reserve_.wal_length_without(missing), least_wal_bytes, usual_wal_bytes);
    if (wanted < checkpointer_->wal_bytes()) {
        checkpointer_->shorten(wanted);
        reserve_.take(missing);
        pages_left = copy_back();
    }
    database_.exec(sql_shrink);
    return pages_left;
}

/// Notes the rows that got neither an ack nor a mark, as with tap_gate = "ack" during an outage.
void SqliteJournal::save_unmarked_rows() {
    // The checkpoint matters more, and must not wait for a writer or for free space.
    if (reserve_.needed() || writer_of(database_.file())) {
        return;
    }
    try {
        note_clock();
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::storage_busy &&
            failure.kind() != ErrorKind::storage_full && failure.code() != "replaced") {
            throw;
        }
    }
}

std::int64_t SqliteJournal::copy_back() {
    const auto longest = reserve_.needed() ? longest_wal_in_little_room : longest_wal_frames;
    return reserve_.help([&] { return checkpointer_->run(longest); });
}

void SqliteJournal::record_ack(const AckRecord& ack) {
    const wire::ChainPoint acked{ack.acked_through, ack.hash};
    witness_.check(acked);
    const auto identity = cursor_.read();
    if (ack.acked_through - identity.acked_through > rows_per_mark) {
        confirm_in_steps(ack, identity.acked_through);
    }
    Transaction transaction(database_, Manners::readers_first);
    witness_.check(acked);
    for (const auto seq : ack.quarantined) {
        rows_.quarantine(seq);
    }
    if (ack.acked_through > identity.acked_through) {
        rows_.confirm(identity.acked_through, ack.acked_through);
        delete_held_copies(database_, ack.acked_through);
        cursor_.advance(rows_, ack.first_seq, {ack.acked_through, ack.hash});
    }
    std::int64_t released_through = 0;
    for (const auto& released : ack.released) {
        if (released.outcome == "settled") {
            rows_.release(released.seq);
        }
        released_through = std::max(released_through, released.id);
    }
    cursor_.set_released(released_through);
    cursor_.set_prunable(
        std::min(ack.prunable_through, std::max(ack.acked_through, identity.acked_through))
    );
    // On a nearly full SD card an ack must not need space: only acked pours can be pruned.
    if (!reserve_.needed()) {
        store_charge_evidence(database_, ack.evidence);
    }
    const auto written = cursor_.read();
    clock_.commit_with_notes(transaction);
    witness_.wrote(written);
}

/// More rows than one transaction may change: all but the last of them before the cursor moves.
void SqliteJournal::confirm_in_steps(const AckRecord& ack, Seq acked) {
    Transaction transaction(database_, Manners::readers_first);
    for (const auto seq : ack.quarantined) {
        rows_.quarantine(seq);
    }
    transaction.commit();
    confirm_in_steps(acked, ack.acked_through - rows_per_mark, Manners::readers_first);
}

void SqliteJournal::confirm_in_steps(Seq after, Seq through, Manners manners) {
    for (auto from = after; from < through;) {
        const auto to = std::min(through, from + rows_per_mark);
        Transaction transaction(database_, manners);
        rows_.confirm(from, to);
        transaction.commit();
        from = to;
    }
}

/// Central decides these rows again. If it settles one at once, no release ever comes for it.
void SqliteJournal::requeue_quarantined(Seq after, Seq through, Manners manners) {
    while (const Seq first = rows_.first_quarantined(after, through)) {
        after = std::min(through, first - 1 + rows_per_mark);
        Transaction transaction(database_, manners);
        rows_.requeue(first - 1, after);
        transaction.commit();
    }
}

void SqliteJournal::move_cursor(Seq cursor, const RowHash& hash) {
    const auto identity = cursor_.read();
    // Statuses first: a `new` row behind the cursor would close the tap for ever.
    confirm_in_steps(
        identity.acked_through, std::min(cursor, rows_.max_seq()), Manners::readers_first
    );
    requeue_quarantined(cursor, identity.acked_through, Manners::readers_first);
    Transaction transaction(database_, Manners::readers_first);
    if (cursor > identity.acked_through) {
        cursor_.advance(rows_, identity.acked_through + 1, {cursor, hash});
    } else {
        remember_acked(database_, identity.acked_through, rows_.max_seq());
        acked_before_ = last_remembered_ack(database_);
        cursor_.step_back({cursor, hash});
    }
    const auto written = cursor_.read();
    transaction.commit();
    witness_.wrote(written);
}

std::vector<wire::ChainPoint> SqliteJournal::chain_points(std::int64_t limit) {
    const auto identity = cursor_.read();
    const std::int64_t fresh = limit / 4;
    const std::int64_t past = limit - fresh - 1;
    auto points = cursor_.newest(past);
    const auto deferred = cursor_.deferred_points(rows_);
    points.insert(points.end(), deferred.begin(), deferred.end());
    points.erase(
        points.begin(),
        points.end() - std::min(std::ssize(points), static_cast<std::ptrdiff_t>(past))
    );
    std::erase_if(points, [&](const auto& point) { return point.seq >= identity.acked_through; });
    wire::ChainPoint last{identity.acked_through, identity.acked_hash};
    points.push_back(last);
    // A file that lost its newest rows still has their hashes, and an epoch can't begin there.
    std::erase_if(points, [end = rows_.max_seq()](const auto& point) { return point.seq > end; });
    // An older image of a card holds rows whose ack only the newer one saw.
    rows_.read(last.seq, rows_.max_seq(), [&](RawPour&& pour) {
        last = {pour.seq, next_hash(last.hash, pour)};
        points.push_back(last);
        return static_cast<std::int64_t>(points.size()) < limit;
    });
    refuse_misread();
    return points;
}

void SqliteJournal::start_epoch(const wire::EpochGrant& grant) {
    const auto identity = cursor_.read();
    // Statuses first, as in move_cursor. Central grants an epoch once: no waiting here.
    confirm_in_steps(
        identity.acked_through, std::min(grant.cursor, rows_.max_seq()), Manners::none
    );
    requeue_quarantined(grant.cursor, identity.acked_through, Manners::none);
    Transaction transaction(database_);
    remember_acked(database_, identity.acked_through, rows_.max_seq());
    acked_before_ = last_remembered_ack(database_);
    cursor_.store_deferred_points(rows_);
    cursor_.begin_epoch(grant.epoch, {grant.cursor, grant.hash});
    cursor_.set_prunable(std::min(grant.prunable_through, grant.cursor));
    note_salvage_epoch(database_, grant.epoch);
    record_drift_epoch(database_, grant.epoch);
    const auto written = cursor_.read();
    transaction.commit();
    witness_.wrote(written);
    salvaged_ = false;
}

void SqliteJournal::change_id(const wire::NewJournal& granted) {
    const ChainPoint acked{witness_.known().acked_through, witness_.known().acked_hash};
    witness_.check(acked);
    // Statuses come first, because nothing repeats this call once the id has changed.
    Seq after = 0;
    while (const Seq first = rows_.first_quarantined(after, acked.seq)) {
        after = std::min(acked.seq, first - 1 + rows_per_mark);
        Transaction step(database_, Manners::readers_first);
        rows_.requeue(first - 1, after);
        rows_.confirm(first - 1, after);
        step.commit();
    }
    Transaction transaction(database_, Manners::readers_first);
    witness_.check(acked);
    database_.prepare(sql_change_id)
        .bind(1, std::string_view(granted.journal_id))
        .bind(2, granted.epoch)
        .run();
    const auto written = cursor_.read();
    transaction.commit();
    witness_.wrote(written);
    retention_ = Retention(database_.file(), granted.journal_id);
}

void SqliteJournal::note_prunable(Seq through) {
    const auto identity = cursor_.read();
    Transaction transaction(database_, Manners::readers_first);
    cursor_.set_prunable(std::min(through, identity.acked_through));
    transaction.commit();
}

std::unique_ptr<SqliteJournal> open_as(
    const std::filesystem::path& file, SqliteJournal::Access access
) {
    const auto real = real_journal_path(file);
    if (!file_exists(real)) {
        refuse_orphaned_wal(real, real);
        throw missing_journal(real);
    }
    become_owner(real);
    return std::make_unique<SqliteJournal>(real, file, access);
}

}  // namespace

std::unique_ptr<Journal> Journal::open(
    const std::filesystem::path& file, const std::filesystem::path& spare_directory
) {
    // On a full card there is no room for the -shm either.
    Reserve reserve(real_journal_path(file));
    auto journal = reserve.help([&] { return open_as(file, SqliteJournal::Access::work); });
    journal->set_spare_directory(spare_directory);
    if (is_in_memory(file)) {
        spdlog::warn("{} is in memory. {}", file.string(), out_of_memory_advice);
    }
    return journal;
}

std::unique_ptr<JournalReader> JournalReader::look(const std::filesystem::path& file) {
    return open_as(file, SqliteJournal::Access::look);
}

}  // namespace tapline::journal
