#include "agent/endpoint/routes.hpp"

#include <algorithm>
#include <utility>

#include <unistd.h>

#include <boost/asio/co_spawn.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/endpoint/backend_api.hpp"
#include "common/json_text.hpp"

namespace asio = boost::asio;

namespace tapline::endpoint {

namespace {

constexpr std::size_t max_intercepted_ids = 20;
/// The pause doubles, so the last of the checks comes 6.3 s after the pour.
constexpr std::chrono::milliseconds first_refresh_pause{100};
constexpr int max_refresh_checks = 6;

}  // namespace

Routes::Routes(
    asio::any_io_executor executor, const Settings& settings, DiskWorker& disk, Clock& clock
)
    : executor_(std::move(executor)),
      settings_(settings),
      disk_(disk),
      clock_(clock),
      backend_(settings.backend, clock),
      fallback_(backend_, disk, clock, [this](const std::string& id, const http::Request& request) {
          // The tap makes no sync call for a pour that the agent was the first to see.
          if (!std::ranges::contains(intercepted_ids_, id)) {
              start_refresh(request);
          }
      }) {
    disk_.read_stored_failure(executor_, [this](const std::string& text) {
        if (const auto stored = parse_failure(text)) {
            stored_failure_ = stored;
            authorisation_health_.resume(*stored);
            store_failure();
        }
    });
}

asio::awaitable<Reply> Routes::handle(http::Request request) {
    switch (classify(request)) {
        case Call::sync_pours:
            return intercept_sync(std::move(request));
        case Call::authorise:
            return authorise(std::move(request));
        case Call::endpoint_status:
            return status(std::move(request));
        case Call::other:
            break;
    }
    return forward(std::move(request));
}

asio::awaitable<Reply> Routes::forward(http::Request request, std::chrono::seconds deadline) {
    const Call call = classify(request);
    const MonoTime began = clock_.now_mono();
    Reply reply;
    try {
        reply = co_await backend_.forward(std::move(request), deadline);
        health_.record_answer(reply->status, clock_.now_mono());
        if (!std::exchange(backend_reachable_, true)) {
            disk_.warn("the backend answers again");
        }
    } catch (const Error& error) {
        health_.record_failure(error.what());
        if (std::exchange(backend_reachable_, false)) {
            disk_.warn(fmt::format("the backend at {}", error.what()));
        }
    }
    if (call == Call::authorise) {
        const auto took = clock_.now_mono() - began;
        AuthorisationOutcome outcome = classify_authorisation(reply, took);
        // Only a probe at this moment tells a fault of cards from an outage.
        if (took < quick_failure && (!reply || reply->status >= 500)) {
            const bool is_up = co_await probe();
            outcome.failure->cause = is_up ? FailureCause::server_error : outcome.failure->cause;
            authorisation_health_.record(outcome);
            authorisation_health_.record_backend(is_up);
            store_failure();
        } else {
            record_outcome(outcome);
        }
    }
    co_return reply;
}

asio::awaitable<bool> Routes::probe() {
    http::Request request("GET", std::string(probe_path));
    co_await forward(std::move(request), probe_deadline);
    // NOLINTNEXTLINE(bugprone-standalone-empty): it overlooks that co_return uses the result.
    co_return health_.error().empty();
}

void Routes::record_outcome(const AuthorisationOutcome& outcome) {
    authorisation_health_.record(outcome);
    store_failure();
}

/// Otherwise switching the Pi off and on would end the problem, and leave the fault.
void Routes::store_failure() {
    const auto failure = authorisation_health_.own_failure();
    if (std::exchange(stored_failure_, failure) != failure) {
        disk_.store_failure(failure ? to_string(*failure) : "");
    }
}

asio::awaitable<Reply> Routes::authorise(http::Request request) {
    const auto wanted = parse_authorisation(request.body);
    if (!wanted) {
        record_outcome({false, AuthorisationFailure{FailureCause::other, 422}});
        co_return error_response(
            422, "invalid_request", "Send JSON with card_uid (text) and tap_id (a number from 1)."
        );
    }
    ++authorisations_;
    AuthorisationRequest renewed = *wanted;
    const bool finished = co_await fallback_.finish(std::move(renewed));
    if (!finished) {
        ++refusals_;
        co_return error_response(
            503, "processing_sync", "The backend is still charging this card's last pour."
        );
    }
    // The journal is read before the balance. A pour that is charged in between then counts twice;
    // in the other order it would not count at all.
    const auto pours = co_await disk_.read_pours();
    if (!pours) {
        record_outcome({false, AuthorisationFailure{FailureCause::journal, 503}});
        ++refusals_;
        co_return error_response(
            503, "journal_unavailable", "The journal can't be read. Run tapline-agent doctor."
        );
    }
    debts_.observe(pours->uncharged);
    // A compressed answer could not be checked.
    remove_header(request.headers, "Accept-Encoding");
    request.headers.push_back({"Accept-Encoding", "identity"});
    http::Headers headers = request.headers;
    Reply reply = co_await forward(std::move(request));
    const auto grant = reply ? parse_grant(*reply) : std::nullopt;
    if (!grant) {
        co_return reply;
    }
    debts_.record_grant(*wanted, grant->payer);
    const std::chrono::microseconds now = clock_.now_utc().time_since_epoch();
    const std::int64_t debt_cents =
        debts_.debt_cents(pours->uncharged, *wanted, *grant, now.count());
    const Credit credit = subtract_debt(grant->credit, debt_cents);
    // A refusal is followed too, because its row of 0 ml makes the backend free the visit.
    watch_pour(*pours, *wanted, *grant, std::move(headers));
    if (debt_cents == 0 || allows_pour(credit)) {
        co_return debt_cents == 0 ? std::move(*reply) : with_credit(std::move(*reply), credit);
    }
    ++refusals_;
    // The row comes before the answer: if this process dies in between, the tap asks again.
    AuthorisationRequest refused = *wanted;
    co_await disk_.record_refusal(std::move(refused));
    disk_.warn(fmt::format(
        "refused a guest at tap {}: the balance is {} cents, and pours of {} cents are not charged",
        wanted->tap_id,
        grant->credit.balance_cents,
        debt_cents
    ));
    co_return insufficient_funds(credit);
}

void Routes::watch_pour(
    const JournalPours& pours,
    const AuthorisationRequest& wanted,
    const Grant& grant,
    http::Headers headers
) {
    // If an earlier pour of this guest has reached nobody, the visit's lock is all that keeps other
    // taps from granting its money again. An offer would end that lock.
    auto unanswered = pours.uncharged;
    std::erase_if(unanswered, [this](const journal::UnchargedPour& pour) {
        return pour.quarantined || fallback_.was_declined(pour.client_tx_id);
    });
    const std::chrono::microseconds now = clock_.now_utc().time_since_epoch();
    const bool may_offer = settings_.backend_fallback &&
                           debts_.debt_cents(unanswered, wanted, grant, now.count()) == 0;
    if (may_offer || settings_.refresh_screens) {
        PourWatch watch(wanted, pours.recent, clock_.now_mono());
        fallback_.watch(executor_, std::move(watch), std::move(headers), may_offer);
    }
}

void Routes::start_refresh(http::Request sync_request) {
    if (settings_.refresh_screens && !std::exchange(refresh_pending_, true)) {
        asio::co_spawn(executor_, refresh_screens(std::move(sync_request)), rethrow_failure);
    }
}

asio::awaitable<Reply> Routes::intercept_sync(http::Request request) {
    const auto ids = parse_sync_ids(request.body);
    if (!ids) {
        co_return error_response(422, "invalid_request", "Send JSON with a list named pours.");
    }
    ++sync_calls_;
    for (const auto& id : *ids) {
        std::erase(intercepted_ids_, id);
        intercepted_ids_.push_back(id);
        if (intercepted_ids_.size() > max_intercepted_ids) {
            intercepted_ids_.erase(intercepted_ids_.begin());
        }
    }
    start_refresh(std::move(request));
    co_return json_response(200, std::string(empty_sync_results));
}

/// Passes the tap's sync request on without its pours, once central has acknowledged them.
asio::awaitable<void> Routes::refresh_screens(http::Request sync_request) {
    sync_request.body = empty_sync_batch;
    bool acknowledged = false;
    for (int check = 0; check < max_refresh_checks && !acknowledged; ++check) {
        co_await clock_.sleep(first_refresh_pause * (1 << check));
        const auto pours = co_await disk_.read_recent();
        acknowledged = pours && std::ranges::all_of(*pours, &journal::RecentPour::acknowledged);
    }
    if (acknowledged) {
        co_await forward(std::move(sync_request));
    }
    refresh_pending_ = false;
}

asio::awaitable<Reply> Routes::status(http::Request request) {
    const auto max_age = parse_backend_age(request.target);
    auto failure = authorisation_health_.failure();
    if (max_age && failure && failure->cause == FailureCause::journal) {
        const auto pours = co_await disk_.read_pours();
        if (pours) {
            authorisation_health_.record_readable_journal();
        }
    }
    if (max_age && (failure || health_.needs_probe(clock_.now_mono(), *max_age))) {
        const bool is_up = co_await probe();
        authorisation_health_.record_backend(is_up);
    }
    store_failure();
    failure = authorisation_health_.own_failure();
    nlohmann::json body;
    body["authorisation_failure"] = failure ? to_string(*failure) : "";
    body["uid"] = ::geteuid();
    body["backend"] = settings_.backend.text;
    body["backend_error"] = health_.error();
    for (const auto& path : settings_.journals) {
        body["journals"].push_back(path.string());
    }
    body["pid"] = ::getpid();
    body["sync_calls"] = sync_calls_;
    body["intercepted_ids"] = intercepted_ids_;
    body["authorisations"] = authorisations_;
    body["refusals"] = refusals_;
    body["booked_by_backend"] = fallback_.booked();
    co_return json_response(200, json_text(body));
}

}  // namespace tapline::endpoint
