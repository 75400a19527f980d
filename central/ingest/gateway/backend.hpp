// What the gateway's routes need from the rest of central.
#pragma once

#include <optional>
#include <string>

#include <boost/asio/awaitable.hpp>

#include "central/ingest/fleet/devices/caller.hpp"
#include "central/ingest/fleet/hello_request.hpp"
#include "central/ingest/settle/settler.hpp"
#include "common/wire/wire.hpp"
#include "common/wire/wire_findings.hpp"

namespace tapline::gateway {

/// Empty if the request needs the full hello.
using HeartbeatOutcome = std::optional<wire::Outcome<wire::HelloReply>>;

class Backend {
  public:
    Backend() = default;
    virtual ~Backend() = default;
    Backend(const Backend&) = delete;
    Backend& operator=(const Backend&) = delete;

    /// All answer in bounded time and turn what PostgreSQL did into a Problem; an exception is a
    /// bug of ours and becomes 500.
    [[nodiscard]] virtual boost::asio::awaitable<settle::Outcome> pours(
        std::string controller, wire::Batch batch
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<wire::HelloReply>> hello(
        fleet::HelloRequest request
    ) = 0;
    /// Answers an enrolled device's hello if it reports nothing new. It needs no admit() first.
    [[nodiscard]] virtual boost::asio::awaitable<HeartbeatOutcome> heartbeat(
        fleet::HelloRequest request
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<wire::EpochGrant>> epoch(
        std::string controller, std::string journal_id, wire::EpochRequest request
    ) = 0;
    /// Whether a device with this certificate may go on. fresh: asked of the database; else an
    /// answer may be a few seconds old.
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<fleet::Standing>> admit(
        fleet::Caller caller, bool fresh
    ) = 0;
    /// address: for the record.
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<wire::Enrolled>> enroll(
        wire::EnrollRequest request, std::string address
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<wire::Enrolled>> renew(
        fleet::Caller caller, wire::RenewRequest request
    ) = 0;
    /// Returns whether they were stored.
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<bool>> findings(
        std::string controller, wire::Findings found
    ) = 0;
    /// A published journal revision.
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<wire::RevisionFile>> revision_file(
        std::string id
    ) = 0;
    /// Whether pours are taken now, and when they won't be: for a page that tells guests.
    /// JSON, as `GET /v1/status` gives it.
    [[nodiscard]] virtual boost::asio::awaitable<wire::Outcome<std::string>> status() = 0;
    /// nullopt while requests can be served, else what stands in the way.
    [[nodiscard]] virtual boost::asio::awaitable<std::optional<wire::Problem>> obstacle() = 0;
};

}  // namespace tapline::gateway
