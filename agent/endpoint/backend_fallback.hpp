// Gives a pour to the bar's backend if central doesn't acknowledge it. The backend then charges the
// guest and frees the visit, and central later writes the receipt.
//
// The backend charges any pour of a card that is locked to the tap, also one that staff have booked
// by hand. So a pour is offered only until its card is authorised here again.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/endpoint/backend_client.hpp"
#include "agent/endpoint/disk_worker.hpp"
#include "agent/endpoint/pour_watch.hpp"

namespace tapline::endpoint {

inline constexpr std::size_t max_watched_pours = 64;

class BackendFallback {
  public:
    /// `on_acknowledged` gets the id of each watched pour that central took, and its sync request.
    using OnAcknowledged = std::function<void(const std::string& id, const http::Request& request)>;

    BackendFallback(
        BackendClient& backend, DiskWorker& disk, Clock& clock, OnAcknowledged on_acknowledged
    );

    /// Starts to follow a granted authorisation. `headers` hold the tap's token.
    void watch(
        const boost::asio::any_io_executor& executor,
        PourWatch pour,
        http::Headers headers,
        bool may_offer
    );

    /// Call it before an authorisation. It offers the card's last pour once more, and then never
    /// again. Returns false while the backend is still working on that pour.
    [[nodiscard]] boost::asio::awaitable<bool> finish(AuthorisationRequest request);

    /// Whether the backend has answered this pour without charging it.
    [[nodiscard]] bool was_declined(const std::string& id) const;

    [[nodiscard]] std::int64_t booked() const noexcept { return booked_; }

    [[nodiscard]] bool idle() const;

  private:
    struct Watched {
        PourWatch pour;
        http::Request sync_request;
        bool may_offer = false;
        bool last_chance = false;
        bool offering = false;
        bool ended = false;
    };

    [[nodiscard]] boost::asio::awaitable<void> follow(std::shared_ptr<Watched> watched);
    /// Each returns whether the watch is over.
    [[nodiscard]] boost::asio::awaitable<bool> check(std::shared_ptr<Watched> watched);
    [[nodiscard]] boost::asio::awaitable<bool> offer(std::shared_ptr<Watched> watched);

    BackendClient& backend_;
    DiskWorker& disk_;
    Clock& clock_;
    OnAcknowledged on_acknowledged_;
    std::vector<std::shared_ptr<Watched>> watched_;
    std::deque<std::string> declined_;
    std::int64_t booked_ = 0;
};

}  // namespace tapline::endpoint
