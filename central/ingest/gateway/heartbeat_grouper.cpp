#include "central/ingest/gateway/heartbeat_grouper.hpp"

#include <algorithm>
#include <expected>

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

namespace asio = boost::asio;

namespace tapline::gateway {

namespace {

using std::chrono::steady_clock;

asio::awaitable<void> wait_until_due_or_cancelled(asio::steady_timer* timer) {
    boost::system::error_code cancelled;
    auto token = asio::redirect_error(asio::use_awaitable, cancelled);
    co_await timer->async_wait(token);
}

}  // namespace

struct HeartbeatGrouper::Group {
    Group(const asio::any_io_executor& executor, steady_clock::time_point due_at)
        : due(executor, due_at), done(executor, steady_clock::time_point::max()) {}

    asio::steady_timer due;   ///< the first request waits for this, and then stores the group
    asio::steady_timer done;  ///< the others wait until this is cancelled
    bool is_open = true;
    std::vector<fleet::HelloRequest> requests;
    std::vector<steady_clock::time_point> arrived_at;
    steady_clock::time_point stored_at;
    Stored stored;
    std::exception_ptr failure;

    [[nodiscard]] std::int64_t waited_ms(std::size_t index) const {
        return (stored_at - arrived_at[index]) / std::chrono::milliseconds(1);
    }
};

std::chrono::milliseconds heartbeat_group_interval(
    std::size_t journals, std::size_t max_requests
) noexcept {
    constexpr std::size_t longest_ms = 500;
    const bool has_spare_slots = max_requests >= 4 * HeartbeatGrouper::max_group_size;
    return std::chrono::milliseconds(has_spare_slots ? std::min(journals / 2, longest_ms) : 0);
}

asio::awaitable<HeartbeatOutcome> HeartbeatGrouper::submit(
    fleet::HelloRequest request, std::chrono::milliseconds interval
) {
    const auto executor = co_await asio::this_coro::executor;
    auto group = newest_.lock();
    if (!group || !group->is_open) {
        group = std::make_shared<Group>(executor, last_stored_at_ + interval);
        newest_ = group;
    }
    const std::size_t index = group->requests.size();
    const auto now = steady_clock::now();
    if (request.hello.depth > 0 || index + 1 == max_group_size || group->due.expiry() <= now) {
        group->is_open = false;
        group->due.cancel();
    }
    group->requests.push_back(std::move(request));
    group->arrived_at.push_back(now);
    if (index == 0) {
        co_await store_when_due(group);
    } else {
        co_await wait_until_due_or_cancelled(&group->done);
    }
    if (group->failure) {
        std::rethrow_exception(group->failure);
    }
    if (!group->stored) {
        co_return std::unexpected(group->stored.error());
    }
    auto& reply = group->stored->at(index);
    if (reply) {
        // An agent takes this for the time in the middle of its round trip.
        reply->server_utc_ms -= group->waited_ms(index) / 2;
    }
    co_return std::move(reply);
}

asio::awaitable<void> HeartbeatGrouper::store_when_due(std::shared_ptr<Group> group) {
    if (group->is_open) {
        co_await wait_until_due_or_cancelled(&group->due);
    }
    group->is_open = false;
    last_stored_at_ = group->stored_at = steady_clock::now();
    for (std::size_t i = 0; i < group->requests.size(); ++i) {
        fleet::add_wait_to_clock(group->requests[i].hello, group->waited_ms(i));
    }
    try {
        group->stored = co_await store_(std::move(group->requests));
    } catch (...) {
        group->failure = std::current_exception();
    }
    group->done.cancel();
}

}  // namespace tapline::gateway
