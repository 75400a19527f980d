// Coordinates the fast lane's transactions. They may start together, but only the one that has the
// turn locks or updates the bar's rows. Private to central/ingest/settle; uses no database.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <unordered_set>
#include <vector>

namespace tapline::settle {

struct AccountKeys {
    std::unordered_set<std::string> payers;
    std::unordered_set<std::string> kegs;
};

class Ticket;

/// The running and waiting transactions, the oldest first. Thread-safe; must outlive its tickets.
///
/// Only tickets of the same round overlap. PostgreSQL lets the share locks of new inserts pass a
/// waiting FOR UPDATE, so the bar's backend needs the gap between two rounds.
class TurnQueue {
  public:
    TurnQueue() = default;

    explicit TurnQueue(std::chrono::milliseconds round_length) : round_length_(round_length) {}

    /// Makes the tickets that are created during this time exclusive.
    void suspend_overlap(std::chrono::milliseconds duration);
    [[nodiscard]] bool empty();

  private:
    friend class Ticket;

    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<Ticket*> tickets_;
    std::chrono::steady_clock::time_point suspended_until_;
    std::chrono::milliseconds round_length_{1'000};
    std::chrono::steady_clock::time_point round_start_;
};

/// A transaction's place in the queue, from before its BEGIN until after its COMMIT or ROLLBACK.
class Ticket {
  public:
    enum class Mode { overlapping, exclusive };

    /// Blocks until the transaction may begin. An exclusive one runs alone. The statement timeouts
    /// of the transactions ahead limit the wait.
    Ticket(TurnQueue& queue, Mode mode);
    ~Ticket();
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    [[nodiscard]] bool is_exclusive() const noexcept { return mode_ == Mode::exclusive; }

    /// Whether another transaction has run at the same time as this one.
    [[nodiscard]] bool has_overlapped();

    /// Returns false after `limit`. The oldest ticket that asks gets the turn, and keeps it. One
    /// that hasn't asked yet is passed over, because it may be waiting for this one's row locks.
    [[nodiscard]] bool take_turn(std::chrono::milliseconds limit);

    /// The accounts that others may have changed since this transaction began. Needs the turn.
    [[nodiscard]] const AccountKeys& stale_accounts() const noexcept { return stale_; }

    /// Needs the turn.
    void will_change(const std::string& payer, const std::string& keg);

  private:
    enum class State { queued, running, wants_turn, has_turn };

    [[nodiscard]] bool may_begin() const;
    [[nodiscard]] bool is_next() const;

    TurnQueue& queue_;
    Mode mode_;
    bool starts_round_ = false;
    State state_ = State::queued;
    bool overlapped_ = false;
    AccountKeys stale_;
    AccountKeys changes_;
};

}  // namespace tapline::settle
