// Settling: insert the pour, charge the guest, draw down the keg, in one transaction of PostgreSQL.
//
// The fast lane commits many controllers' batches together (group commit), and opens more sessions
// for a backlog. The slow lane takes the batches that made a group fail, so that nobody waits
// behind them.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <boost/asio/awaitable.hpp>

#include "common/wire/wire.hpp"

namespace tapline::pg {
class Session;
}

namespace tapline::settle {

/// The answer to one batch: an ack is given only after the COMMIT that holds it.
using Outcome = wire::Outcome<wire::Ack>;

struct SettleOptions {
    std::string database_url;
    std::chrono::milliseconds group_lock_timeout{300};
    std::chrono::milliseconds slow_lock_timeout{1'000};
    std::int64_t max_group_rows = 4'000;
    std::size_t max_queue = 1'000;    ///< batches waiting; one more gets 503 `overloaded`
    bool price_from_journal = false;  ///< settle.price = "journal": charge price_cents
    bool guess_uncertain = false;     ///< settle.uncertain_pours = "guess"
    /// Unless nullptr, grows with each COMMIT by the pours that weren't at central before, whoever
    /// else brings them meanwhile. Outlives the settler.
    std::atomic<std::int64_t>* taken = nullptr;
    /// The most sessions of the fast lane. 0 chooses by the number of cores, and 1 behind a pooler.
    std::size_t sessions = 1;
    /// The slow lane runs it every 55 s while it has no batch, outside a transaction.
    std::function<void(pg::Session&)> idle_work;
};

class Settler {
  public:
    /// Starts the lanes; they connect by themselves and again after a lost connection.
    explicit Settler(SettleOptions options);
    ~Settler();
    Settler(const Settler&) = delete;
    Settler& operator=(const Settler&) = delete;

    /// `controller` is who the connection says it is. Never throws for anything PostgreSQL or the
    /// batch did: the answer is a Problem then (gap, fork, resync, hash_mismatch, not_yours,
    /// unknown_journal, retry, overloaded, …) and nothing of the batch has been done.
    [[nodiscard]] boost::asio::awaitable<Outcome> settle(std::string controller, wire::Batch batch);

    /// True while both lanes have a working connection.
    [[nodiscard]] bool ready() const noexcept;

    /// Batches that wait to be settled or are being settled.
    [[nodiscard]] std::size_t waiting() const noexcept;

    /// Finishes what is in flight and refuses the rest with 503; blocks until then.
    void stop();

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace tapline::settle
