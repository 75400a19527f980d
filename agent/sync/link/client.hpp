// Typed calls of the wire protocol, over a Transport.
#pragma once

#include <chrono>
#include <string>

#include <boost/asio/awaitable.hpp>

#include "agent/sync/link/transport.hpp"
#include "common/wire/wire.hpp"

namespace tapline::sync {

class Client {
  public:
    /// `controller` names this device where no certificate does.
    Client(Transport& transport, std::string controller, std::string agent_version)
        : transport_(transport),
          controller_(std::move(controller)),
          user_agent_("tapline-agent/" + std::move(agent_version)) {}

    /// All throw Error{unreachable} when no whole answer came, Error{protocol} when it says 200
    /// but isn't what docs/reference/wire.md promises.
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::HelloReply>> hello(
        wire::Hello hello, std::chrono::milliseconds deadline
    );
    /// body: an encoded batch.
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Ack>> pours(
        std::string target, std::string body, std::chrono::milliseconds deadline
    );

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::EpochGrant>> epoch(
        std::string journal_id, wire::EpochRequest request, std::chrono::milliseconds deadline
    );

    /// Returns the text of a published user revision. A refusal is thrown as Error{unreachable}.
    [[nodiscard]] boost::asio::awaitable<std::string> revision_file(
        std::string id, std::chrono::milliseconds deadline
    );

    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> enroll(
        wire::EnrollRequest request, std::chrono::milliseconds deadline
    );
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> renew(
        wire::RenewRequest request, std::chrono::milliseconds deadline
    );

    /// For a call whose answer the caller reads itself.
    [[nodiscard]] boost::asio::awaitable<http::Response> post(
        std::string target, std::string body, std::chrono::milliseconds deadline
    );

  private:
    [[nodiscard]] http::Request make_request(const char* method, std::string target) const;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<wire::Enrolled>> ask_certificate(
        std::string target, std::string body, std::chrono::milliseconds deadline
    );

    Transport& transport_;
    std::string controller_;
    std::string user_agent_;
};

/// "/v1/journals/<id>/<epoch>/pours"
[[nodiscard]] std::string pours_target(const std::string& journal_id, std::int64_t epoch);

// What the agent does about a problem that central reported.

enum class Step {
    retry,    ///< the same request again after a pause
    hold,     ///< keep the pours until central says otherwise
    resync,   ///< say hello again and take central's cursor
    fork,     ///< stop sending: the journal and central tell different histories
    split,    ///< a smaller batch
    upgrade,  ///< stop until this program has been upgraded
    wait,     ///< stop until an operator has acted at central; ask again slowly
};

/// Follows the problem's `action`; one that this version doesn't know, or an answer that isn't
/// tapline's at all, is judged by the HTTP status.
[[nodiscard]] Step advise(const wire::Problem& problem) noexcept;

}  // namespace tapline::sync
