// Collects the heartbeats of idle devices, so that one transaction stores many of them.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include <boost/asio/awaitable.hpp>

#include "central/ingest/gateway/backend.hpp"

namespace tapline::gateway {

/// The time between groups. It is short in a small fleet, where no other heartbeat would join.
/// It is zero if waiting heartbeats could take the request slots that pours need.
[[nodiscard]] std::chrono::milliseconds heartbeat_group_interval(
    std::size_t journals, std::size_t max_requests
) noexcept;

/// For one thread or strand.
class HeartbeatGrouper {
  public:
    /// A waiting heartbeat takes one of the server's request slots.
    static constexpr std::size_t max_group_size = 32;

    /// An entry for each request, or one problem for all.
    using Stored = wire::Outcome<fleet::HeartbeatReplies>;
    using Store = std::function<boost::asio::awaitable<Stored>(std::vector<fleet::HelloRequest>)>;

    explicit HeartbeatGrouper(Store store) : store_(std::move(store)) {}

    /// Waits until `interval` has passed since the last group. A device with waiting pours ends the
    /// wait, because it sends none before it has its answer. Throws what the store throws.
    [[nodiscard]] boost::asio::awaitable<HeartbeatOutcome> submit(
        fleet::HelloRequest request, std::chrono::milliseconds interval
    );

  private:
    struct Group;

    boost::asio::awaitable<void> store_when_due(std::shared_ptr<Group> group);

    Store store_;
    /// The waiting coroutines own it, because its timers must not outlive their event loop.
    std::weak_ptr<Group> newest_;
    std::chrono::steady_clock::time_point last_stored_at_ =
        std::chrono::steady_clock::time_point::min();
};

}  // namespace tapline::gateway
