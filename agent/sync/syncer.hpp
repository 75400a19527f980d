// The loop that brings one journal's pours to central, and the only place that retries.
//
//   open -> hello -> (read -> send -> ack) ... -> idle -> (rows | heartbeat) -> ...
//
// While a batch is on the wire the marks of the one before are written and the next one is read and
// encoded; one request per journal is in flight at a time. Every failure ends the round; what to do
// then is decided in one place (recover, or the answer's advice). states.hpp has the states
// and their transitions.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include <boost/asio/awaitable.hpp>

#include "agent/sync/journal_health.hpp"
#include "agent/sync/link/client.hpp"
#include "agent/sync/link/link_pace.hpp"
#include "agent/sync/order_follower.hpp"
#include "agent/sync/progress.hpp"
#include "agent/sync/replaced_file.hpp"
#include "agent/sync/signal.hpp"
#include "agent/sync/states.hpp"
#include "agent/sync/store.hpp"
#include "agent/sync/sync_status.hpp"
#include "agent/sync/upkeep.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"
#include "common/system/clock.hpp"

namespace tapline::sync {

class Syncer final : private SyncLoop {
  public:
    /// What it works with; all outlive it.
    struct Seams {
        Clock& clock;
        Transport& transport;
        Store& store;
    };

    Syncer(SyncOptions options, Seams seams);

    /// Ends after stop(), when what is on the wire has been answered and written down.
    [[nodiscard]] boost::asio::awaitable<void> run();

    // Everything below on run()'s executor.
    void stop();
    /// For an end that waits for central no longer: keeps the pours that only a removed file has.
    [[nodiscard]] boost::asio::awaitable<void> leave();
    /// The journal changed.
    void wake();
    /// The path names another file now.
    void swapped();
    /// Who keeps everybody from writing; "": nobody any more.
    void locked(const std::string& who);

    [[nodiscard]] const SyncStatus& status() const noexcept { return status_; }

    /// The loop that hasn't come by in the time that it gave itself, and what it was at; nullptr
    /// while all is well.
    [[nodiscard]] const char* stuck_at() const;

    /// Called after the state or the cursor changed.
    void on_change(std::function<void()> handler) { on_change_ = std::move(handler); }

  private:
    /// A batch is not made smaller than this by 413: below it only the row itself can be cut.
    static constexpr std::int64_t fewest_bytes = std::int64_t{16} * 1024;

    /// A batch as it goes over the wire; its rows are in the body only.
    struct Parcel {
        Seq first_seq = 0;
        Seq last_seq = 0;
        RowHash hash{};
        std::int64_t rows = 0;
        bool more = false;  ///< rows wait behind it
        MonoTime read_at;   ///< when its clock sample was taken
        std::string body;
    };

    struct Answered {
        std::optional<PoursAnswer> answer;
        std::optional<Error> failure;
    };

    struct Prepared {
        std::optional<Parcel> ahead;
        std::optional<Error> failure;
    };

    struct Position {
        Seq seq = 0;
        RowHash hash{};
    };

    boost::asio::awaitable<void> run_rounds();
    boost::asio::awaitable<void> round();
    boost::asio::awaitable<void> recover(Error failure);
    boost::asio::awaitable<void> wait_for_file(Error failure);
    boost::asio::awaitable<void> wait_for_central(Error failure);
    boost::asio::awaitable<void> open();
    boost::asio::awaitable<void> close_file() override;
    boost::asio::awaitable<void> close();

    boost::asio::awaitable<void> greet();
    [[nodiscard]] boost::asio::awaitable<wire::Hello> compose_hello();
    boost::asio::awaitable<void> take_cursor(wire::HelloReply reply);
    boost::asio::awaitable<void> move_cursor(Position to);
    boost::asio::awaitable<void> write_move();
    boost::asio::awaitable<void> heed(
        std::string central, std::string minimum, std::optional<wire::UserRevisionDirectives> user
    );
    boost::asio::awaitable<void> note_prunable(Seq through);
    void announce_hold(bool on_hold);
    void take_directives(const wire::Directives& directives);

    /// Asks for an epoch and goes on in it; nullopt: done, hello is due. Else what central
    /// answered.
    [[nodiscard]] boost::asio::awaitable<std::optional<wire::Problem>> repair(std::string reason);
    [[nodiscard]] boost::asio::awaitable<wire::EpochRequest> compose_epoch_request();
    boost::asio::awaitable<void> take_epoch(wire::EpochGrant grant);
    /// Continues a copied journal under the id that comes with the refusal.
    boost::asio::awaitable<void> take_new_id(wire::Problem refusal);

    boost::asio::awaitable<void> drain();
    [[nodiscard]] boost::asio::awaitable<std::optional<Parcel>> read_after(Position position);
    [[nodiscard]] boost::asio::awaitable<Answered> send(Parcel parcel);
    [[nodiscard]] boost::asio::awaitable<Prepared> prepare(std::optional<Position> next);
    boost::asio::awaitable<void> write_down();
    void accept(const Parcel& sent, const wire::Ack& ack);
    /// Central repeats a release until it hears that it was written down.
    void add_released(journal::AckRecord& record, const std::vector<wire::Released>& released);
    boost::asio::awaitable<void> obey(wire::Problem problem);
    /// The journal and central have different histories; `finding` says how.
    boost::asio::awaitable<void> resolve_fork(std::string reason, Error finding);
    /// `waiting` is the state that people see while an operator has to act.
    boost::asio::awaitable<void> follow_advice(wire::Problem problem, SyncState waiting);
    boost::asio::awaitable<void> back_off(
        SyncState state, Error why, std::chrono::milliseconds rest
    );
    [[nodiscard]] bool split();

    boost::asio::awaitable<void> wait_for_rows();
    boost::asio::awaitable<void> pause(std::chrono::milliseconds duration) override;
    /// Pauses for longer than `rest` once the link has been failing for a while.
    boost::asio::awaitable<void> pause_before_retry(std::chrono::milliseconds rest, RetryCost cost);
    void enter(SyncState state);
    void report_error(SyncState state, const Error& failure) override;
    void request_hello() override;
    void schedule_heartbeat(std::int64_t heartbeat_s);
    [[nodiscard]] MonoTime next_idle_hello() const;
    [[nodiscard]] std::chrono::milliseconds request_limit() const override;

    void status_changed() override { on_change_(); }

    void wake_loop() override {
        rows_.notify();
        stop_.notify();
    }

    [[nodiscard]] SyncContext context() {
        return {*this, options_, clock_, store_, status_, states_, progress_, storage_backoff_};
    }

    SyncOptions options_;
    Clock& clock_;
    Store& store_;
    Client client_;
    SyncStatus status_;
    Progress progress_;
    Upkeep upkeep_;
    Signal rows_;
    Signal stop_;
    Backoff backoff_;
    Backoff storage_backoff_;
    std::function<void()> on_change_;

    SyncStates states_;

    // The exchange with central.
    std::string target_;
    Position position_;
    std::optional<Parcel> ready_;
    journal::BatchLimits limits_;
    journal::BatchLimits limits_of_central_;
    BatchSize batch_size_;
    MonoTime heartbeat_at_;
    MonoTime quiet_until_;  ///< a metered link skips heartbeats until then
    std::optional<MonoTime> failing_since_;
    std::optional<bool> announced_hold_;
    int resyncs_ = 0;  ///< in a row, without an ack between them
    int repairs_ = 0;  ///< in a row, without an agreement on the cursor between them

    // What central said and the file doesn't have yet; write_down() stores it in this order.
    std::optional<Position> unmoved_;
    std::optional<journal::AckRecord> unwritten_;
    Seq prunable_through_ = 0;  ///< as the file has it

    JournalHealth health_{context()};
    ReplacedFile replaced_{context()};
    OrderFollower orders_{context(), client_};
};

}  // namespace tapline::sync
