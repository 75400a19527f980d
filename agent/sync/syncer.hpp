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

#include "agent/sync/link/client.hpp"
#include "agent/sync/link/link_pace.hpp"
#include "agent/sync/order_runner.hpp"
#include "agent/sync/progress.hpp"
#include "agent/sync/signal.hpp"
#include "agent/sync/states.hpp"
#include "agent/sync/store.hpp"
#include "agent/sync/sync_status.hpp"
#include "agent/sync/upkeep.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"
#include "common/system/clock.hpp"

namespace tapline::sync {

/// How a journal is raised once central is ready for it; all empty: it never is.
struct Raising {
    /// The revision to raise one at `current` to; empty: it stays. Pure.
    std::function<std::string(const std::string& current, const std::string& central)> target;
    /// Keeps for offline verbs what central said; on the storage thread.
    std::function<void(
        const std::string& central,
        const std::string& minimum,
        const std::optional<wire::UserRevisionDirectives>& user
    )>
        remember;
    /// Raises the file, which is closed meanwhile; blocks on `thread`. Throws what migrating
    /// throws.
    std::function<void(const std::string& target)> run;
    /// Steps the journal of a newer agent down to what this program knows; else as `run`. Tells the
    /// revision.
    std::function<std::string()> lower;
    boost::asio::any_io_executor thread;
    std::chrono::milliseconds again_after{3'600'000};  ///< when it failed
    std::chrono::milliseconds limit{3'600'000};        ///< the backup of a large file takes long
};

/// What is done about a damaged journal; all empty: it is only reported.
struct Mending {
    /// Salvages the file, which is closed meanwhile; blocks on `thread`. Tells in words what it
    /// did. Throws what salvaging throws.
    std::function<std::string()> run;
    /// Looks for damage beside a journal that is open; blocks on `thread`. Empty: none found. At
    /// once after an unclean stop, else `first_check` after the opening, and every `check_period`:
    /// a card fails under a running agent too, and SQLite tells only of pages that it reads.
    std::function<std::string()> check;
    /// Takes back a table that the tap's program has migrated; otherwise as `run`. Returns false if
    /// the unknown shape has another cause.
    std::function<bool()> take_back;
    /// Ends a running check or take_back; nullptr: it can't be. From any thread.
    std::function<void()> stop_check;
    std::chrono::milliseconds first_check{600'000};
    std::chrono::milliseconds check_period{86'400'000};
    boost::asio::any_io_executor thread;
    std::chrono::milliseconds again_after{3'600'000};  ///< when it couldn't be mended
    std::chrono::milliseconds limit{3'600'000};        ///< a large file takes long
};

/// How a journal that was put back is opened without delay. Until it is open, a second removal
/// would lose its new pours. All empty: it is opened after the usual pauses.
struct Reopening {
    /// Whether the path names no file; on the storage thread.
    std::function<bool()> is_missing;
    /// Whether it names a completely written copy; on the storage thread, while nothing is open.
    std::function<bool()> is_whole_copy;
    /// Makes the request in flight fail.
    std::function<void()> abandon_request;
};

struct SyncOptions {
    std::string file;  ///< for people; the Store knows how to open it
    std::string controller;
    std::string agent_version;
    std::string fingerprint;
    UpkeepRules upkeep;
    BackoffLimits backoff;
    std::uint64_t seed = 0;  ///< of the jitter
    std::chrono::milliseconds request_deadline{30'000};
    std::chrono::milliseconds reopen_pause{5'000};
    /// Before the first hello: an agent that was restarted often in a row gives central room.
    std::chrono::milliseconds first_pause{};
    /// How often central is asked again while an operator has to act.
    std::chrono::milliseconds slow_poll{60'000};
    /// For a metered link: the time between hellos while nothing happens. 0: as central says.
    std::chrono::seconds idle_heartbeat{};
    /// Why central can't be contacted at all. The journal is looked after as in an outage.
    std::optional<Error> offline;
    /// Central says that this device's certificate has to be renewed first; may be empty.
    std::function<void()> renewal_wanted;
    /// Runs on the storage thread when central begins or ends a hold, before any row is marked.
    std::function<void(bool on_hold)> hold_changed;
    /// The journal's directory was put there anew, where the sandbox of this process doesn't let it
    /// write; that of the next one will. May be empty.
    std::function<void()> fresh_start_wanted;
    /// Central's time, UTC milliseconds, with every hello; may be empty.
    std::function<void(std::int64_t)> central_time;
    /// The roots and address that a hello reports, and central's newer ones; both may be empty.
    std::function<wire::TrustReport()> trust_report;
    std::function<void(const wire::TrustUpdate&)> trust_update;
    Raising raising;
    /// User revisions run on `raising.thread`. nullopt: orders are ignored.
    std::optional<OrderSettings> orders;
    Mending mending;
    Reopening reopening;
};

class Syncer {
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

    /// Expensive work on the file that isn't repeated at once after it failed.
    struct Attempt {
        MonoTime not_before = MonoTime::min();
        std::optional<Error> failure;  ///< of the last try; reported until the next one
    };

    boost::asio::awaitable<void> run_rounds();
    boost::asio::awaitable<void> round();
    boost::asio::awaitable<bool> keep_unsent();
    /// Whether the file may be damaged, though SQLite doesn't say so. Rarely true: who asks reads
    /// the whole file then.
    [[nodiscard]] bool looks_odd(const Error& failure);
    boost::asio::awaitable<std::string> look_for_damage();
    boost::asio::awaitable<void> recover(Error failure);
    boost::asio::awaitable<void> wait_for_file(Error failure);
    boost::asio::awaitable<void> wait_for_central(Error failure);
    boost::asio::awaitable<void> open();
    boost::asio::awaitable<void> close_file();
    boost::asio::awaitable<void> close();

    boost::asio::awaitable<void> greet();
    [[nodiscard]] boost::asio::awaitable<wire::Hello> compose_hello();
    boost::asio::awaitable<void> take_cursor(wire::HelloReply reply);
    boost::asio::awaitable<void> move_cursor(Position to);
    boost::asio::awaitable<void> write_move();
    boost::asio::awaitable<void> heed(
        std::string central, std::string minimum, std::optional<wire::UserRevisionDirectives> user
    );
    boost::asio::awaitable<void> raise(std::string target);
    /// An older agent was installed over a newer one.
    boost::asio::awaitable<void> lower(Error newer);
    boost::asio::awaitable<void> note_prunable(Seq through);
    /// Beside the rounds.
    boost::asio::awaitable<void> run_checks();
    boost::asio::awaitable<void> end_request_of_old_file();
    boost::asio::awaitable<void> mend(Error damage);
    /// Returns the failure that remains to be handled, if any.
    [[nodiscard]] boost::asio::awaitable<std::optional<Error>> take_table_back(Error unknown);
    void announce_hold(bool on_hold);
    void take_directives(const wire::Directives& directives);

    boost::asio::awaitable<void> start_orders();
    boost::asio::awaitable<void> stop_orders();
    void wake_orders();
    boost::asio::awaitable<void> take_order(std::optional<wire::RevisionOrder> order);
    [[nodiscard]] boost::asio::awaitable<FetchedFile> fetch_step(wire::OrderStep step);
    /// Runs beside the rounds.
    boost::asio::awaitable<void> run_orders();
    [[nodiscard]] boost::asio::awaitable<OrderRunner::Pause> advance_order();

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
    boost::asio::awaitable<void> look_at_card();
    boost::asio::awaitable<void> pause(std::chrono::milliseconds duration);
    /// Pauses for longer than `rest` once the link has been failing for a while.
    boost::asio::awaitable<void> pause_before_retry(std::chrono::milliseconds rest, RetryCost cost);
    boost::asio::awaitable<void> wait_for_copy(MonoTime until);
    void enter(SyncState state);
    void complain(SyncState state, const Error& failure);
    void schedule_heartbeat(std::int64_t heartbeat_s);
    [[nodiscard]] MonoTime next_idle_hello() const;
    /// The time that the watchdog allows for a step with one request.
    [[nodiscard]] std::chrono::milliseconds request_limit() const;

    SyncOptions options_;
    Clock& clock_;
    Store& store_;
    Client client_;
    SyncStatus status_;
    Progress progress_;
    Upkeep upkeep_;
    Signal rows_;
    Signal stop_;
    Signal check_;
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
    int resyncs_ = 0;  ///< in a row, without an ack between them
    int repairs_ = 0;  ///< in a row, without an agreement on the cursor between them

    // What central said and the file doesn't have yet; write_down() stores it in this order.
    std::optional<Position> unmoved_;
    std::optional<journal::AckRecord> unwritten_;
    Seq prunable_through_ = 0;  ///< as the file has it

    // Central's revision orders.
    std::unique_ptr<OrderRunner> order_runner_;  ///< exists while the journal is open
    OrderInput order_input_;
    MonoTime order_due_ = MonoTime::max();
    Signal order_changed_{clock_};
    Signal order_ended_{clock_};
    bool order_running_ = false;  ///< the maintenance thread is using the runner
    bool outcome_unreported_ = false;
    std::optional<bool> announced_hold_;
    std::string reported_head_;  ///< the user revision in the last hello

    // The health of the file and its card.
    MonoTime look_at_card_at_;
    bool read_only_ = false;
    MonoTime check_at_;
    MonoTime odd_check_at_ = MonoTime::min();  ///< the earliest check for a failure that looks odd
    std::string damage_;                       ///< what the check found in the file that is open
    Attempt salvage_;
    Attempt migration_;
    int keep_tries_ = 0;
    bool was_missing_ = false;  ///< at some time since it was last open
    bool awaits_copy_ = false;  ///< a copy at the path ends the next pause
    /// From when on a new process may get into a directory that our sandbox keeps us out of.
    MonoTime fresh_start_at_ = MonoTime::max();
};

}  // namespace tapline::sync
