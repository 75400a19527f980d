#include "agent/endpoint/backend_fallback.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/co_spawn.hpp>
#include <fmt/format.h>

#include "agent/endpoint/backend_api.hpp"
#include "agent/endpoint/routes.hpp"
#include "common/log.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;

namespace tapline::endpoint {

namespace {

constexpr std::chrono::milliseconds journal_poll{200};
/// The tap waits 5 s for an authorisation, which also has to read the journal and ask the backend.
constexpr std::chrono::milliseconds finish_limit{1'500};
constexpr std::chrono::milliseconds finish_poll{10};

}  // namespace

BackendFallback::BackendFallback(
    BackendClient& backend, DiskWorker& disk, Clock& clock, OnAcknowledged on_acknowledged
)
    : backend_(backend), disk_(disk), clock_(clock), on_acknowledged_(std::move(on_acknowledged)) {}

void BackendFallback::watch(
    const asio::any_io_executor& executor, PourWatch pour, http::Headers headers, bool may_offer
) {
    if (watched_.size() >= max_watched_pours) {
        watched_.front()->ended = true;
        watched_.erase(watched_.begin());
    }
    http::Request request("POST", std::string(sync_path));
    request.headers = std::move(headers);
    watched_.push_back(std::make_shared<Watched>(Watched{
        std::move(pour), std::move(request), may_offer}));
    asio::co_spawn(executor, follow(watched_.back()), rethrow_failure);
}

asio::awaitable<bool> BackendFallback::finish(AuthorisationRequest request) {
    auto own = watched_;
    std::erase_if(own, [&request](const auto& watched) { return !watched->pour.is_for(request); });
    const MonoTime deadline = clock_.now_mono() + finish_limit;
    bool finished = true;
    for (const auto& watched : own) {
        watched->last_chance = true;
        while (watched->may_offer && !watched->ended && clock_.now_mono() < deadline) {
            co_await clock_.sleep(finish_poll);
        }
        watched->ended = true;
        finished = finished && !watched->offering;
    }
    co_return finished;
}

asio::awaitable<void> BackendFallback::follow(std::shared_ptr<Watched> watched) {
    while (!watched->ended) {
        co_await clock_.sleep(journal_poll);
        const bool is_last = watched->last_chance;
        bool over = is_last || watched->pour.has_expired(clock_.now_mono());
        if (is_last || watched->pour.is_due(clock_.now_mono())) {
            const bool answered = co_await check(watched);
            over = over || answered;
        }
        watched->ended = watched->ended || over;
    }
    std::erase(watched_, watched);
}

asio::awaitable<bool> BackendFallback::check(std::shared_ptr<Watched> watched) {
    const auto recent = co_await disk_.read_recent();
    if (!recent) {
        watched->pour.offer_failed(clock_.now_mono());
    }
    if (!recent || watched->ended) {
        co_return false;
    }
    const PourWatch::Step step = watched->pour.next(*recent, clock_.now_mono());
    if (step == PourWatch::Step::acknowledged) {
        on_acknowledged_(watched->pour.pour().client_tx_id, watched->sync_request);
    }
    if (step != PourWatch::Step::offer || !watched->may_offer) {
        co_return step != PourWatch::Step::wait;
    }
    watched->offering = true;
    const bool answered = co_await offer(watched);
    watched->offering = false;
    co_return answered;
}

asio::awaitable<bool> BackendFallback::offer(std::shared_ptr<Watched> watched) {
    const journal::RecentPour pour = watched->pour.pour();
    http::Request request = watched->sync_request;
    request.body = sync_batch(pour);
    OfferOutcome outcome = OfferOutcome::failed;
    test_stop_at("endpoint.offer");
    try {
        const http::Response response = co_await backend_.forward(std::move(request));
        outcome = parse_offer_outcome(response, pour.client_tx_id);
    } catch (const Error&) {
        // The backend is away too. It knows a repeated pour by its id.
    }
    test_stop_at("endpoint.offered");
    if (outcome == OfferOutcome::failed) {
        watched->pour.offer_failed(clock_.now_mono());
        co_return false;
    }
    const bool charged = outcome == OfferOutcome::charged;
    if (charged) {
        ++booked_;
        disk_.record_booking(pour.journal, pour.client_tx_id);
    } else {
        declined_.push_back(pour.client_tx_id);
        if (std::ssize(declined_) > journal::uncharged_window_rows) {
            declined_.pop_front();
        }
    }
    disk_.warn(fmt::format(
        "central didn't acknowledge the pour {}, and the backend {}",
        printable(pour.client_tx_id),
        charged ? "has charged it" : "didn't charge it either; it waits for central"
    ));
    co_return true;
}

bool BackendFallback::was_declined(const std::string& id) const {
    return std::ranges::contains(declined_, id);
}

bool BackendFallback::idle() const {
    return std::ranges::none_of(watched_, [](const auto& watched) { return watched->offering; });
}

}  // namespace tapline::endpoint
