// The paths of the wire, version 1 (docs/reference/wire.md): a request in, an answer out; no
// sockets here.
#pragma once

#include <chrono>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>

#include "central/ingest/gateway/attempts.hpp"
#include "central/ingest/gateway/backend.hpp"
#include "central/ingest/gateway/pace.hpp"
#include "common/net/http.hpp"

namespace tapline::gateway {

/// A body larger than this is parsed off the I/O thread.
inline constexpr std::size_t parse_here_bytes = std::size_t{4} * 1024;

struct RouteRules {
    PaceRules pace;
    std::chrono::seconds heartbeat{60};  ///< how often an idle agent says hello
};

/// hello, pours, epochs, enroll, renew, findings, revisions, status, healthz, readyz or other: what
/// a request counts as.
[[nodiscard]] std::string_view route_of(std::string_view target);

/// Told of each batch that was decoded: its rows, what became of it, how long that took.
using BatchObserver =
    std::function<void(std::size_t rows, const settle::Outcome&, std::chrono::nanoseconds)>;

class Routes {
  public:
    /// Backend and clock outlive this; `parsers` runs the parsing of large bodies.
    Routes(
        Backend& backend,
        boost::asio::any_io_executor parsers,
        RouteRules rules = {},
        const Clock& clock = system_clock()
    )
        : backend_(backend),
          parsers_(std::move(parsers)),
          rules_(rules),
          clock_(clock),
          pace_(rules.pace) {}

    void watch(BatchObserver observer) { observer_ = std::move(observer); }

    /// While this is true, backlogs get a later turn. A queued handshake can't be told to come
    /// back, so it needs the processor first.
    void set_handshakes_queued(bool queued) noexcept { handshakes_queued_ = queued; }

    /// Never throws for what the request holds.
    [[nodiscard]] boost::asio::awaitable<http::Response> handle(http::Request request);

  private:
    /// Who asks, and how it stands.
    struct Admitted {
        std::string controller;
        bool pending = false;
    };

    [[nodiscard]] boost::asio::awaitable<http::Response> post(
        http::Request request, std::vector<std::string> parts
    );
    /// The part of admit() that needs no database.
    [[nodiscard]] wire::Outcome<Admitted> identify(const http::Request& request) const;
    [[nodiscard]] boost::asio::awaitable<wire::Outcome<Admitted>> admit(
        http::Request request, bool fresh
    );
    [[nodiscard]] boost::asio::awaitable<http::Response> enroll(http::Request request);
    [[nodiscard]] boost::asio::awaitable<http::Response> renew(http::Request request);
    [[nodiscard]] boost::asio::awaitable<http::Response> findings(http::Request request);
    [[nodiscard]] boost::asio::awaitable<http::Response> hello(http::Request request);
    [[nodiscard]] boost::asio::awaitable<http::Response> pours(
        http::Request request, std::string journal_id, std::int64_t epoch
    );

    [[nodiscard]] boost::asio::awaitable<http::Response> epoch(
        http::Request request, std::string journal_id
    );

    [[nodiscard]] boost::asio::awaitable<http::Response> revision_file(
        http::Request request, std::string id
    );

    /// Returns nullopt for a request that can only be a full hello, or will be refused.
    [[nodiscard]] std::optional<fleet::HelloRequest> as_heartbeat(const http::Request& request);
    [[nodiscard]] fleet::HelloRequest hello_request(
        const http::Request& request, wire::Hello message, const Admitted& admitted
    ) const;
    [[nodiscard]] http::Response hello_response(
        wire::Outcome<wire::HelloReply> outcome, const Admitted& admitted
    );

    /// Until an agent asks whether a hold is over.
    [[nodiscard]] std::int64_t hold_pause_s() const noexcept;

    Backend& backend_;
    boost::asio::any_io_executor parsers_;
    RouteRules rules_;
    const Clock& clock_;
    Attempts attempts_;
    Pace pace_;
    /// Over how long the fleet comes back, as of the last hello.
    std::int64_t return_s_ = 60;
    BatchObserver observer_;
    bool handshakes_queued_ = false;
    std::set<std::string> settling_;  ///< journals with a batch that isn't answered yet
};

}  // namespace tapline::gateway
