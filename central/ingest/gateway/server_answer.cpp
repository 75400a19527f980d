// From a whole request to its answer: the one line that is logged of it.
#include <chrono>

#include <boost/asio/use_awaitable.hpp>
#include <fmt/format.h>

#include "central/ingest/gateway/problem.hpp"
#include "central/ingest/gateway/server_impl.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
namespace beast = boost::beast;

namespace tapline::gateway {

asio::awaitable<bool> Server::Impl::answer(Place session, Request message) {
    const bool keep = message.keep_alive();
    const bool head = message.method() == beast::http::verb::head;
    const unsigned version = message.version();
    http::Request request(std::string(message.method_string()), std::string(message.target()));
    for (const auto& field : message) {
        http::Header header;
        header.name = std::string(field.name_string());
        header.value = std::string(field.value());
        request.headers.push_back(std::move(header));
    }
    request.body = std::move(message.body());
    request.peer = session->peer;
    http::Response response = co_await handle(std::move(request));
    if (head) {
        response.body.clear();
    } else if (response.rest) {
        co_await write_in_pieces(session, std::move(response), version);
        co_return false;
    }
    co_return co_await write(session, std::move(response), version, keep);
}

/// One request: the only line that it logs, and the only place that its failure can reach.
asio::awaitable<http::Response> Server::Impl::handle(http::Request request) {
    const std::string what = printable(fmt::format("{} {}", request.method, request.target));
    const auto started = std::chrono::steady_clock::now();
    http::Response response;
    std::string why;
    try {
        response = co_await handler_(std::move(request));
    } catch (const std::exception& failure) {
        why = failure.what();
        response = to_response(internal());
    }
    const auto took = std::chrono::steady_clock::now() - started;
    const auto took_ms = std::chrono::duration_cast<std::chrono::milliseconds>(took).count();
    if (!why.empty()) {
        spdlog::error("{}: {}", what, printable_message(why));
    } else if (response.status >= 400) {
        const bool for_people = response.body.starts_with("<!doctype");
        spdlog::info(
            "{}: {} in {} ms: {}",
            what,
            response.status,
            took_ms,
            for_people ? "a page" : printable(response.body)
        );
    } else {
        spdlog::debug("{}: {} in {} ms", what, response.status, took_ms);
    }
    co_return response;
}

}  // namespace tapline::gateway
