// The Backend over PostgreSQL: settles through the Settler, says hello through a few sessions.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/thread_pool.hpp>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/devices/device_trust.hpp"
#include "central/ingest/fleet/devices/enrollment.hpp"
#include "central/ingest/fleet/hello_responder.hpp"
#include "central/ingest/gateway/backend.hpp"
#include "central/ingest/gateway/heartbeat_grouper.hpp"
#include "central/ingest/gateway/readiness.hpp"
#include "central/ingest/gateway/turnstile.hpp"

namespace tapline::gateway {

struct PgBackendOptions {
    std::string database_url;
    std::shared_ptr<const fleet::Issuer> issuer;  ///< nullptr: nobody can enrol here
    SchemaCheck schema_check;                     ///< asked by `/readyz`; may be empty
    std::size_t hello_sessions = 2;  ///< threads, and at most as many connections, that say hello;
                                     ///< opened at need and dropped after a failure
    std::size_t max_requests = 0;    ///< of the server
};

class PgBackend final : public Backend {
  public:
    /// `settler` outlives this.
    PgBackend(settle::Settler& settler, PgBackendOptions options);
    ~PgBackend() override;

    [[nodiscard]] boost::asio::awaitable<settle::Outcome> pours(
        std::string controller, wire::Batch batch
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::HelloReply>> hello(
        fleet::HelloRequest request
    ) override;
    [[nodiscard]] boost::asio::awaitable<HeartbeatOutcome> heartbeat(fleet::HelloRequest request
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::EpochGrant>> epoch(
        std::string controller, std::string journal_id, wire::EpochRequest request
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<fleet::Standing>> admit(
        fleet::Caller caller, bool fresh
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> enroll(
        wire::EnrollRequest request, std::string address
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> renew(
        fleet::Caller caller, wire::RenewRequest request
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<bool>> findings(
        std::string controller, wire::Findings found
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::RevisionFile>> revision_file(
        std::string id
    ) override;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<std::string>> status() override;
    [[nodiscard]] boost::asio::awaitable<std::optional<wire::Problem>> obstacle() override;

    /// Questions to the database, but for batches, that wait or are being answered.
    [[nodiscard]] std::size_t waiting() const noexcept {
        return static_cast<std::size_t>(waiting_.load()) + turns_.waiting();
    }

    /// For requests that come from now on.
    void use(std::shared_ptr<const fleet::Issuer> issuer);
    void use_roots(const fleet::ServedTrust& served);

  private:
    struct Remembered {
        fleet::Standing standing;
        MonoTime until;
    };

    /// Runs work(session) on a thread; not_ready while PostgreSQL is away.
    template <typename Result, typename Work>
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<Result>> ask(std::string what, Work work);
    /// The same for work that no live pour waits for. It queues outside the threads, so that ask()
    /// overtakes it, and is refused long before its client would give up.
    template <typename Result, typename Work>
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<Result>> ask_in_turn(
        std::string what, Work work
    );
    template <typename Result, typename Work>
    [[nodiscard]] wire::Outcome<Result> with_session(const std::string& what, Work& work);
    [[nodiscard]] boost::asio::awaitable<HeartbeatGrouper::Stored> store_heartbeats(
        std::vector<fleet::HelloRequest> requests
    );
    [[nodiscard]] std::shared_ptr<const fleet::Issuer> issuer();
    [[nodiscard]] fleet::ServedTrust served_trust();
    [[nodiscard]] std::optional<fleet::Standing> remembered(const fleet::Caller& caller);
    void remember(const fleet::Caller& caller, fleet::Standing standing);
    [[nodiscard]] std::unique_ptr<pg::Session> take_session();
    void give_back(std::unique_ptr<pg::Session> session);

    settle::Settler& settler_;
    PgBackendOptions options_;
    SystemClock clock_;
    std::mutex mutex_;
    fleet::ServedTrust served_trust_;
    std::map<RowHash, Remembered> standings_;
    std::vector<std::unique_ptr<pg::Session>> sessions_;
    std::atomic<int> waiting_{0};
    std::atomic<unsigned> failed_connects_{0};
    fleet::HelloResponder hellos_;
    HeartbeatGrouper heartbeats_;  ///< of the I/O thread
    Turnstile turns_;              ///< of the I/O thread
    Readiness readiness_;
    boost::asio::thread_pool threads_;  // last: its jobs use everything above
};

}  // namespace tapline::gateway
