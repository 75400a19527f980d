// Takes revision orders from central and gives them to the OrderRunner. The runner works on the
// maintenance thread, so pours are marked and sent during a migration.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/sync/link/client.hpp"
#include "agent/sync/signal.hpp"
#include "agent/sync/sync_part.hpp"

namespace tapline::sync {

class OrderFollower {
  public:
    OrderFollower(const SyncContext& context, Client& client)
        : context_(context), client_(client) {}

    /// Runs beside the sending loop, until the syncer stops and calls interrupt().
    boost::asio::awaitable<void> run();
    void interrupt();

    /// Call these after the journal was opened, and before it is closed.
    boost::asio::awaitable<void> start();
    boost::asio::awaitable<void> stop();

    boost::asio::awaitable<void> take_order(std::optional<wire::RevisionOrder> order);

    void mark_outcome_reported() { outcome_unreported_ = false; }

    void set_reported_head(const std::string& head) { reported_head_ = head; }

    [[nodiscard]] bool has_unreported_outcome() const { return outcome_unreported_; }

    [[nodiscard]] bool is_busy() const { return outcome_unreported_ || running_; }

  private:
    void wake();
    [[nodiscard]] boost::asio::awaitable<FetchedFile> fetch_step(wire::OrderStep step);
    [[nodiscard]] boost::asio::awaitable<OrderRunner::Pause> advance();

    SyncContext context_;
    Client& client_;
    std::unique_ptr<OrderRunner> runner_;  ///< exists while the journal is open
    OrderInput input_;
    MonoTime due_ = MonoTime::max();
    Signal changed_{context_.clock};
    Signal ended_{context_.clock};
    bool running_ = false;  ///< the maintenance thread is using the runner
    bool outcome_unreported_ = false;
    std::string reported_head_;  ///< the user revision in the last hello
};

}  // namespace tapline::sync
