// Central in the simulation: its own routes, codec, pace, hello and settling over a real
// PostgreSQL, on the simulation's one thread. Simulated is how long its work takes.
#pragma once

#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <boost/asio/any_io_executor.hpp>

#include "agent/sync/signal.hpp"
#include "central/ingest/fleet/hello_responder.hpp"
#include "central/ingest/gateway/backend.hpp"
#include "central/ingest/gateway/problem.hpp"
#include "central/ingest/settle/lanes.hpp"
#include "tests/sim/arrivals.hpp"

namespace tapline::test {

/// What work takes, rounded up from what bench/ measures on two cores.
struct SimCosts {
    std::chrono::milliseconds hello{4};
    int hello_sessions = 2;
    std::chrono::milliseconds group{4};
    std::int64_t rows_per_ms = 6;
};

class SimBackend final : public gateway::Backend {
  public:
    /// clock outlives this; everything runs on `home`.
    SimBackend(const std::string& url, Clock& clock, boost::asio::any_io_executor home);

    [[nodiscard]] boost::asio::awaitable<settle::Outcome> pours(
        std::string controller, wire::Batch batch
    ) override;

    /// hello() answers heartbeats too, because groups wait in real time.
    [[nodiscard]] boost::asio::awaitable<gateway::HeartbeatOutcome> heartbeat(fleet::HelloRequest
    ) override {
        co_return std::nullopt;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::HelloReply>> hello(
        fleet::HelloRequest request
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

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<bool>> findings(std::string, wire::Findings)
        override {
        co_return false;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::RevisionFile>> revision_file(
        std::string id
    ) override {
        co_return std::unexpected(gateway::unknown_revision(id));
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<std::string>> status() override;
    [[nodiscard]] boost::asio::awaitable<std::optional<wire::Problem>> obstacle() override;

    /// Settles what is queued, group by group, until stop() or crash().
    [[nodiscard]] boost::asio::awaitable<void> run();
    void stop();
    /// Closes its sessions and answers everybody that it can't. What is being settled at this
    /// moment is settled or not, by `settles`.
    void crash(bool settles);

    /// Nothing reaches central's database through these any more; then they are opened anew.
    [[nodiscard]] int backend_pid() const { return work_->session.backend_pid(); }

    void costs(const SimCosts& costs) { costs_ = costs; }

    /// `hook` is called before each use of the database.
    void before_database(std::function<void()> hook) { before_database_ = std::move(hook); }

    void guess_uncertain(bool guess) { options_.guess_uncertain = guess; }

    /// These controllers lose the evidence of their charges, which older agents don't store.
    void drop_evidence_of(std::set<std::string> controllers) {
        without_evidence_ = std::move(controllers);
    }

    [[nodiscard]] std::int64_t groups() const noexcept { return groups_; }

    /// What the routes let through, of journals with a backlog.
    [[nodiscard]] const Arrivals& hellos() const noexcept { return hellos_; }

    [[nodiscard]] std::size_t longest_queue() const noexcept { return longest_queue_; }

  private:
    /// Everything that has a session.
    struct Work {
        explicit Work(const settle::SettleOptions& options);

        pg::Session session;
        settle::Penalties penalties;
        std::deque<settle::JobPtr> slow_queue;
        settle::SlowWork slow;
        settle::FastWork fast;
    };

    void settle_group(settle::Jobs jobs);
    /// ask(session), and what PgBackend makes of a session that is lost.
    template <typename Result, typename Ask>
    [[nodiscard]] wire::Outcome<Result> with_session(Ask ask);

    Clock& clock_;
    boost::asio::any_io_executor home_;
    SimCosts costs_;
    std::function<void()> before_database_ = [] {};
    std::set<std::string> without_evidence_;
    settle::SettleOptions options_;
    std::unique_ptr<Work> work_;  ///< nullptr after a crash
    settle::Jobs settling_;
    std::deque<settle::JobPtr> queue_;
    sync::Signal queued_;
    std::deque<MonoTime> hello_free_;
    fleet::HelloResponder responder_{clock_};
    std::int64_t groups_ = 0;
    Arrivals hellos_;
    std::size_t longest_queue_ = 0;
    bool stopping_ = false;
};

}  // namespace tapline::test
