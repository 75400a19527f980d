// What the endpoint does with each call of the tap's program.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/authorisation.hpp"
#include "agent/endpoint/backend_client.hpp"
#include "agent/endpoint/backend_fallback.hpp"
#include "agent/endpoint/backend_health.hpp"
#include "agent/endpoint/credit.hpp"
#include "agent/endpoint/disk_worker.hpp"
#include "agent/endpoint/settings.hpp"

namespace tapline::endpoint {

/// nullopt closes the connection without an answer, which is how a tap sees an unreachable backend.
using Reply = std::optional<http::Response>;

/// Completes a coroutine that throws only because of a bug. The process ends and is restarted.
inline void rethrow_failure(const std::exception_ptr& failure) {
    if (failure) {
        std::rethrow_exception(failure);
    }
}

class Routes {
  public:
    Routes(
        boost::asio::any_io_executor executor,
        const Settings& settings,
        DiskWorker& disk,
        Clock& clock
    );

    [[nodiscard]] boost::asio::awaitable<Reply> handle(http::Request request);

    [[nodiscard]] bool idle() const { return fallback_.idle(); }

  private:
    [[nodiscard]] boost::asio::awaitable<Reply> forward(
        http::Request request, std::chrono::seconds deadline = backend_deadline
    );
    /// Whether the backend is up.
    [[nodiscard]] boost::asio::awaitable<bool> probe();
    [[nodiscard]] boost::asio::awaitable<Reply> authorise(http::Request request);
    [[nodiscard]] boost::asio::awaitable<Reply> intercept_sync(http::Request request);
    [[nodiscard]] boost::asio::awaitable<void> refresh_screens(http::Request sync_request);
    [[nodiscard]] boost::asio::awaitable<Reply> status(http::Request request);

    void watch_pour(
        const JournalPours& pours,
        const AuthorisationRequest& wanted,
        const Grant& grant,
        http::Headers headers
    );
    void start_refresh(http::Request sync_request);
    void record_outcome(const AuthorisationOutcome& outcome);
    void store_failure();

    boost::asio::any_io_executor executor_;
    const Settings& settings_;
    DiskWorker& disk_;
    Clock& clock_;
    BackendClient backend_;
    BackendFallback fallback_;
    DebtTracker debts_;
    BackendHealth health_;
    AuthorisationHealth authorisation_health_;
    std::optional<AuthorisationFailure> stored_failure_;
    bool backend_reachable_ = true;
    bool refresh_pending_ = false;
    std::int64_t sync_calls_ = 0;
    std::int64_t authorisations_ = 0;
    std::int64_t refusals_ = 0;
    std::vector<std::string> intercepted_ids_;
};

}  // namespace tapline::endpoint
