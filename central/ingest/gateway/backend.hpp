// What the gateway's routes need from the rest of central.
#pragma once

#include <optional>
#include <string>
#include <variant>

#include <boost/asio/awaitable.hpp>

#include "central/ingest/fleet/devices/caller.hpp"
#include "central/ingest/fleet/hello_request.hpp"
#include "central/ingest/settle/settler.hpp"
#include "common/wire/wire.hpp"
#include "common/wire/wire_findings.hpp"

namespace tapline::gateway {

using HelloOutcome = std::variant<wire::HelloReply, wire::Problem>;
/// Empty if the request needs the full hello.
using HeartbeatOutcome = std::optional<HelloOutcome>;
using AdmitOutcome = std::variant<fleet::Standing, wire::Problem>;
using EnrollOutcome = std::variant<wire::Enrolled, wire::Problem>;
/// JSON, as `GET /v1/status` gives it.
using StatusOutcome = std::variant<std::string, wire::Problem>;
using EpochOutcome = std::variant<wire::EpochGrant, wire::Problem>;
/// Whether they were stored.
using FindingsOutcome = std::variant<bool, wire::Problem>;
using RevisionFileOutcome = std::variant<wire::RevisionFile, wire::Problem>;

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
    [[nodiscard]] virtual boost::asio::awaitable<HelloOutcome> hello(fleet::HelloRequest request
    ) = 0;
    /// Answers an enrolled device's hello if it reports nothing new. It needs no admit() first.
    [[nodiscard]] virtual boost::asio::awaitable<HeartbeatOutcome> heartbeat(
        fleet::HelloRequest request
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<EpochOutcome> epoch(
        std::string controller, std::string journal_id, wire::EpochRequest request
    ) = 0;
    /// Whether a device with this certificate may go on. fresh: asked of the database; else an
    /// answer may be a few seconds old.
    [[nodiscard]] virtual boost::asio::awaitable<AdmitOutcome> admit(
        fleet::Caller caller, bool fresh
    ) = 0;
    /// address: for the record.
    [[nodiscard]] virtual boost::asio::awaitable<EnrollOutcome> enroll(
        wire::EnrollRequest request, std::string address
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<EnrollOutcome> renew(
        fleet::Caller caller, wire::RenewRequest request
    ) = 0;
    [[nodiscard]] virtual boost::asio::awaitable<FindingsOutcome> findings(
        std::string controller, wire::Findings found
    ) = 0;
    /// A published journal revision.
    [[nodiscard]] virtual boost::asio::awaitable<RevisionFileOutcome> revision_file(std::string id
    ) = 0;
    /// Whether pours are taken now, and when they won't be: for a page that tells guests.
    [[nodiscard]] virtual boost::asio::awaitable<StatusOutcome> status() = 0;
    /// nullopt while requests can be served, else what stands in the way.
    [[nodiscard]] virtual boost::asio::awaitable<std::optional<wire::Problem>> obstacle() = 0;
};

}  // namespace tapline::gateway
