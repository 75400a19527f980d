// A Backend that remembers what it was asked and answers as it is told.
#pragma once

#include <atomic>
#include <chrono>
#include <expected>
#include <functional>
#include <optional>
#include <thread>

#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "central/ingest/gateway/backend.hpp"
#include "central/ingest/gateway/problem.hpp"

namespace tapline::test {

/// code (empty for a renewal) and request -> what is answered
using EnrollAnswer =
    std::function<wire::Outcome<wire::Enrolled>(const std::string& code, const std::string& csr)>;

class FakeBackend : public gateway::Backend {
  public:
    std::atomic<int> calls{0};
    bool is_ready = true;
    std::string controller;
    wire::Batch batch;
    wire::Hello said;
    bool hold = false;
    std::int64_t return_s = 0;
    std::int64_t journals_per_s = -1;  ///< as hello was asked
    std::optional<settle::Outcome> outcome;
    std::atomic<bool> stalls{false};  ///< pours() doesn't answer while this is set
    std::atomic<int> stalled{0};      ///< how many calls it has stalled

    [[nodiscard]] boost::asio::awaitable<settle::Outcome> pours(std::string who, wire::Batch what)
        override {
        ++calls;
        controller = std::move(who);
        batch = std::move(what);
        stalled += stalls ? 1 : 0;
        while (stalls) {
            auto executor = co_await boost::asio::this_coro::executor;
            boost::asio::steady_timer timer(executor, std::chrono::milliseconds(5));
            co_await timer.async_wait(boost::asio::use_awaitable);
        }
        if (outcome) {
            co_return *outcome;
        }
        wire::Ack ack;
        ack.acked_through = batch.last_seq;
        co_return ack;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::HelloReply>> hello(
        fleet::HelloRequest request
    ) override {
        ++calls;
        said = std::move(request.hello);
        journals_per_s = request.journals_per_s;
        wire::HelloReply reply;
        reply.cursor = 7;
        reply.directives.hold = hold;
        reply.directives.return_s = return_s;
        co_return reply;
    }

    gateway::HeartbeatOutcome heartbeat_outcome;
    std::chrono::milliseconds heartbeat_wait{0};

    [[nodiscard]] boost::asio::awaitable<gateway::HeartbeatOutcome> heartbeat(fleet::HelloRequest
    ) override {
        std::this_thread::sleep_for(heartbeat_wait);
        co_return heartbeat_outcome;
    }

    wire::EpochRequest asked;
    std::string asked_for;

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::EpochGrant>> epoch(
        std::string who, std::string journal_id, wire::EpochRequest request
    ) override {
        ++calls;
        controller = std::move(who);
        asked_for = std::move(journal_id);
        asked = std::move(request);
        wire::EpochGrant grant;
        grant.epoch = asked.epoch + 1;
        grant.cursor = asked.last_common_seq;
        grant.hash = asked.hash;
        co_return grant;
    }

    fleet::Standing standing = fleet::Standing::enrolled;
    fleet::Caller caller;
    std::optional<EnrollAnswer> enrolling;

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<fleet::Standing>> admit(
        fleet::Caller who, bool /*fresh*/
    ) override {
        caller = std::move(who);
        co_return standing;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> enroll(
        wire::EnrollRequest request, std::string /*address*/
    ) override {
        ++calls;
        wire::Outcome<wire::Enrolled> answered = std::unexpected(gateway::no_authority());
        if (enrolling) {
            answered = (*enrolling)(request.code, request.csr);
        }
        co_return answered;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> renew(
        fleet::Caller who, wire::RenewRequest request
    ) override {
        ++calls;
        caller = std::move(who);
        wire::Outcome<wire::Enrolled> answered = std::unexpected(gateway::no_authority());
        if (enrolling) {
            answered = (*enrolling)("", request.csr);
        }
        co_return answered;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<bool>> findings(std::string, wire::Findings)
        override {
        co_return false;
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::RevisionFile>> revision_file(
        std::string id
    ) override {
        co_return std::unexpected(gateway::unknown_revision(id));
    }

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<std::string>> status() override {
        co_return std::string("{}");
    }

    [[nodiscard]] boost::asio::awaitable<std::optional<wire::Problem>> obstacle() override {
        std::optional<wire::Problem> answer;
        if (!is_ready) {
            answer = gateway::not_ready();
        }
        co_return answer;
    }
};

}  // namespace tapline::test
