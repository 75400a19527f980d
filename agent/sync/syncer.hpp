// The loop that brings one journal's pours to central, and the only place that retries.
//
//   open -> hello -> (read -> send -> ack) ... -> idle -> (rows | heartbeat) -> ...
//
// BatchSender reads, sends and stores the acks; one request per journal is in flight at a time.
// Every failure ends the round; what to do then is decided in one place (recover, or the answer's
// advice). states.hpp has the states and their transitions.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include <boost/asio/awaitable.hpp>

#include "agent/sync/batch_sender.hpp"
#include "agent/sync/device_identity.hpp"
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

class Syncer final : private SyncLoop, private BatchSender::Listener {
  public:
    /// What it works with; all outlive it.
    struct Seams {
        Clock& clock;
        Transport& transport;
        Store& store;
        JournalMaintenance& maintenance;
        DeviceIdentity* identity = nullptr;  ///< null without TLS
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
    boost::asio::awaitable<void> run_rounds();
    boost::asio::awaitable<void> round();
    /// Returns false if the round has to begin again.
    [[nodiscard]] boost::asio::awaitable<bool> ensure_open();
    boost::asio::awaitable<void> recover(Error failure);
    boost::asio::awaitable<void> wait_for_file(Error failure);
    boost::asio::awaitable<void> wait_for_central(Error failure);
    boost::asio::awaitable<void> open();
    boost::asio::awaitable<void> close_file() override;
    boost::asio::awaitable<void> close();

    boost::asio::awaitable<void> greet();
    [[nodiscard]] boost::asio::awaitable<wire::Hello> compose_hello();
    boost::asio::awaitable<void> take_cursor(wire::HelloReply reply);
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
    void accept(const BatchSender::Result& sent, const wire::Ack& ack);
    void note_released(const std::vector<wire::Released>& released);
    void write_began() override;
    void write_succeeded() override;
    void write_found_disk_full(const Error& failure) override;
    boost::asio::awaitable<void> obey(wire::Problem problem);
    /// The journal and central have different histories; `finding` says how.
    boost::asio::awaitable<void> resolve_fork(std::string reason, Error finding);
    /// `waiting` is the state that people see while an operator has to act.
    boost::asio::awaitable<void> follow_advice(wire::Problem problem, SyncState waiting);
    boost::asio::awaitable<void> back_off(
        SyncState state, Error why, std::chrono::milliseconds rest
    );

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
        return {
            *this,
            options_,
            clock_,
            store_,
            maintenance_,
            status_,
            states_,
            progress_,
            storage_backoff_};
    }

    SyncOptions options_;
    Clock& clock_;
    Store& store_;
    JournalMaintenance& maintenance_;
    DeviceIdentity* identity_;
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
    BatchSender sender_{options_, clock_, store_, client_, *this};
    MonoTime heartbeat_at_;
    MonoTime quiet_until_;  ///< a metered link skips heartbeats until then
    std::optional<MonoTime> failing_since_;
    std::optional<bool> announced_hold_;
    int resyncs_ = 0;  ///< in a row, without an ack between them
    /// Stays in memory, because an idle Pi writes nothing.
    std::int64_t last_hello_number_ = 0;
    std::string numbered_journal_id_;
    int repairs_ = 0;  ///< in a row, without an agreement on the cursor between them

    Seq prunable_through_ = 0;  ///< as the file has it

    JournalHealth health_{context()};
    ReplacedFile replaced_;
    OrderFollower orders_{context(), client_};
};

}  // namespace tapline::sync
