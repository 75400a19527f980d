// Sends one journal's pours to central, batch by batch, and stores the acks.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/awaitable.hpp>

#include "agent/journal/pour_log.hpp"
#include "agent/sync/link/client.hpp"
#include "agent/sync/link/link_pace.hpp"
#include "agent/sync/store.hpp"
#include "agent/sync/sync_options.hpp"

namespace tapline::sync {

/// A pour of the journal, and the chain of row hashes up to it.
struct Position {
    Seq seq = 0;
    RowHash hash{};
};

/// Uses only the PourLog and the client. It never repeats a request, waits or repairs anything: the
/// Syncer decides what follows each result. Its use is:
///
///     while (read_batch() finds one) { send_batch(); }
///     persist();
///
/// All calls run on the syncer's executor, one after the other, and pass their work on the journal
/// to the storage thread. An ack is kept in memory until the next send_batch() or persist(). If the
/// process is killed before that, the next hello finds central's cursor (Syncer::take_cursor), and
/// nothing is charged twice.
class BatchSender {
  public:
    /// Hears of writes to the journal, also during a request. It runs on the syncer's executor.
    class Listener {
      public:
        virtual ~Listener() = default;
        virtual void write_began() = 0;
        virtual void write_succeeded() = 0;
        /// The data stays in memory, and the next persist() tries again. Sending goes on.
        virtual void write_found_disk_full(const Error& failure) = 0;
    };

    enum class Read {
        nothing,    ///< every pour has been acked
        all_rows,   ///< the batch has just been read, and ends with the newest pour
        some_rows,  ///< more may follow it, or it was read earlier
    };

    struct Result {
        Seq last_seq = 0;
        std::int64_t rows = 0;
        /// Central's ack or refusal. Without one, central may still have stored the batch.
        std::optional<wire::Outcome<wire::Ack>> answer;
        /// Why there is no answer, or else a failure of the journal during the request.
        std::optional<Error> failure;
    };

    /// All arguments outlive the sender.
    BatchSender(
        const SyncOptions& options, Clock& clock, Store& store, Client& client, Listener& listener
    );

    /// Continues after `cursor`, and forgets the batch and all that waits to be stored.
    void reset(const Position& cursor);
    /// Names the journal and epoch under which the next batches are sent.
    void set_target(const std::string& journal_id, std::int64_t epoch);

    /// Reads the next batch, unless a recent one is ready. Throws what PourLog throws.
    [[nodiscard]] boost::asio::awaitable<Read> read_batch();

    /// Sends the batch that read_batch() found. While it waits for the answer, it stores the
    /// previous ack and reads the next batch. An ack advances position(). Throws no Error.
    [[nodiscard]] boost::asio::awaitable<Result> send_batch();

    /// Stores a moved cursor and then the pending ack. If the disk is full, it tells the listener
    /// and returns. Otherwise it throws what PourLog throws, and both stay pending.
    boost::asio::awaitable<void> persist();

    /// Continues after central's cursor, and stores it. Fails as persist() does.
    boost::asio::awaitable<void> move_cursor(Position cursor);

    /// Adds pours that have left central's quarantine to the pending ack, or begins one for them.
    void add_released(const std::vector<wire::Released>& released, Seq prunable_through);

    /// Makes the next batch smaller than the one that central refused. Returns false if it can't.
    [[nodiscard]] bool halve_batch();

    void drop_batch() { batch_.reset(); }

    void set_central_limits(std::int64_t rows, std::int64_t bytes) {
        size_.set_central_limits(rows, bytes);
    }

    /// The last pour that central has acked. The journal's cursor may lag behind it.
    [[nodiscard]] const Position& position() const noexcept { return position_; }

    [[nodiscard]] bool has_pending_writes() const { return pending_cursor_ || pending_ack_; }

  private:
    struct EncodedBatch {
        Seq first_seq = 0;
        Position last;
        std::int64_t rows = 0;
        bool more = false;  ///< rows wait behind it
        MonoTime read_at;
        std::string body;
    };

    struct ReadAhead {
        std::optional<EncodedBatch> batch;
        std::optional<Error> failure;
    };

    [[nodiscard]] boost::asio::awaitable<std::optional<EncodedBatch>> read_after(Position position);
    [[nodiscard]] boost::asio::awaitable<Result> post_batch();
    [[nodiscard]] boost::asio::awaitable<ReadAhead> persist_and_read_ahead();
    void remember_ack(const wire::Ack& ack);
    boost::asio::awaitable<void> persist_cursor();
    /// Returns false if the disk is full.
    [[nodiscard]] boost::asio::awaitable<bool> write(std::function<void(journal::PourLog&)> work);

    const SyncOptions& options_;
    Clock& clock_;
    Store& store_;
    Client& client_;
    Listener& listener_;
    std::string target_;
    BatchSize size_;
    Position position_;
    std::optional<EncodedBatch> batch_;
    std::optional<Position> pending_cursor_;
    std::optional<journal::AckRecord> pending_ack_;  ///< several acks merge into one
};

}  // namespace tapline::sync
