#include "central/metrics/listener.hpp"

#include "central/ingest/gateway/problem.hpp"

namespace asio = boost::asio;

namespace tapline::metrics {

namespace {

constexpr std::size_t max_collectors = 16;
constexpr std::size_t max_body_bytes = 1'024;

gateway::ServerOptions options_for(std::string address, std::uint16_t port) {
    gateway::ServerOptions options;
    options.address = std::move(address);
    options.port = port;
    options.option = "--metrics";
    options.max_connections = max_collectors;
    options.max_body_bytes = max_body_bytes;
    return options;
}

http::Response taps_response(std::string json) {
    http::Response response(json.empty() ? 503 : 200);
    response.headers.push_back(http::Header{"Content-Type", "application/json"});
    response.body =
        json.empty()
            ? R"({"error":{"kind":"not_read","message":"the page is off, or couldn't read the kegs"}})"
            : std::move(json);
    return response;
}

}  // namespace

Listener::Listener(
    asio::any_io_executor io,
    std::string address,
    std::uint16_t port,
    const Metrics& metrics,
    FleetNumbers& fleet
)
    : metrics_(metrics),
      fleet_(fleet),
      server_(std::move(io), options_for(std::move(address), port), [this](http::Request request) {
          return handle(std::move(request));
      }) {}

asio::awaitable<http::Response> Listener::handle(http::Request request) {
    if (request.target != "/metrics" && request.target != "/taps.json") {
        co_return gateway::to_response(gateway::not_found(request.target));
    }
    if (request.method != "GET" && request.method != "HEAD") {
        auto refused = gateway::to_response(gateway::method_not_allowed("GET"));
        refused.headers.push_back(http::Header{"Allow", "GET"});
        co_return refused;
    }
    if (request.target == "/taps.json") {
        co_return taps_response(look_ ? look_().page.taps_json : "");
    }
    FleetView fleet = co_await fleet_.get();
    Moment moment = look_ ? look_() : Moment{};
    moment.fleet = std::move(fleet);
    http::Response response(200);
    response.headers.push_back(http::Header{
        "Content-Type", "text/plain; version=0.0.4; charset=utf-8"});
    response.body = metrics_.text(moment);
    co_return response;
}

}  // namespace tapline::metrics
