#include "agent/sync/link/client.hpp"

#include <algorithm>
#include <array>
#include <expected>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/parse_integer.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

/// One wrong answer from a proxy must not stop the charging for days.
constexpr std::chrono::seconds max_retry_after{600};

/// A proxy's problem may lack Retry-After in its body; the header counts then.
wire::Problem problem_of(const http::Response& response) {
    wire::Problem problem = wire::decode_problem(response.status, response.body);
    const std::string_view header = http::find(response.headers, "Retry-After");
    if (!problem.retry_after && !header.empty() &&
        header.find_first_not_of("0123456789") == std::string_view::npos) {
        problem.retry_after =
            std::chrono::seconds(parse_integer(header).value_or(max_retry_after.count()));
    }
    if (problem.retry_after) {
        problem.retry_after = std::min(*problem.retry_after, max_retry_after);
    }
    return problem;
}

constexpr std::array<std::pair<std::string_view, Step>, 8> steps{{
    {"retry", Step::retry},
    {"hold", Step::hold},
    {"resync", Step::resync},
    {"fork", Step::fork},
    {"split", Step::split},
    {"upgrade", Step::upgrade},
    {"renew", Step::wait},
    {"wait", Step::wait},
}};

}  // namespace

std::string pours_target(const std::string& journal_id, std::int64_t epoch) {
    return fmt::format("/v1/journals/{}/{}/pours", journal_id, epoch);
}

http::Request Client::make_request(const char* method, std::string target) const {
    http::Request request(method, std::move(target));
    request.headers.push_back(http::Header{"Tapline-Controller", controller_});
    request.headers.push_back(http::Header{"User-Agent", user_agent_});
    return request;
}

asio::awaitable<http::Response> Client::post(
    std::string target, std::string body, std::chrono::milliseconds deadline
) {
    http::Request request = make_request("POST", std::move(target));
    request.headers.push_back(http::Header{"Content-Type", "application/json"});
    request.body = std::move(body);
    co_return co_await transport_.send(std::move(request), deadline);
}

asio::awaitable<wire::Outcome<wire::HelloReply>> Client::hello(
    wire::Hello hello, std::chrono::milliseconds deadline
) {
    std::string target = "/v1/hello";
    std::string body = wire::encode(hello);
    const http::Response response = co_await post(std::move(target), std::move(body), deadline);
    if (response.status == 200) {
        co_return wire::decode_hello_reply(response.body);
    }
    co_return std::unexpected(problem_of(response));
}

asio::awaitable<wire::Outcome<wire::EpochGrant>> Client::epoch(
    std::string journal_id, wire::EpochRequest request, std::chrono::milliseconds deadline
) {
    std::string target = fmt::format("/v1/journals/{}/epochs", journal_id);
    std::string body = wire::encode(request);
    const http::Response response = co_await post(std::move(target), std::move(body), deadline);
    if (response.status == 200) {
        co_return wire::decode_epoch_grant(response.body);
    }
    co_return std::unexpected(problem_of(response));
}

asio::awaitable<std::string> Client::revision_file(
    std::string id, std::chrono::milliseconds deadline
) {
    http::Request request = make_request("GET", std::string(wire::revision_file_path) + id);
    const http::Response response = co_await transport_.send(std::move(request), deadline);
    if (response.status != 200) {
        const wire::Problem problem = problem_of(response);
        throw Error(
            ErrorKind::unreachable,
            problem.code,
            fmt::format("central answered {} {}: {}", problem.status, problem.code, problem.title)
        );
    }
    wire::RevisionFile file = wire::decode_revision_file(response.body);
    co_return std::move(file.text);
}

asio::awaitable<wire::Outcome<wire::Enrolled>> Client::enroll(
    wire::EnrollRequest request, std::chrono::milliseconds deadline
) {
    co_return co_await ask_certificate("/v1/enroll", wire::encode(request), deadline);
}

asio::awaitable<wire::Outcome<wire::Enrolled>> Client::renew(
    wire::RenewRequest request, std::chrono::milliseconds deadline
) {
    co_return co_await ask_certificate("/v1/renew", wire::encode(request), deadline);
}

asio::awaitable<wire::Outcome<wire::Enrolled>> Client::ask_certificate(
    std::string target, std::string body, std::chrono::milliseconds deadline
) {
    const http::Response response = co_await post(std::move(target), std::move(body), deadline);
    if (response.status == 200) {
        co_return wire::decode_enrolled(response.body);
    }
    co_return std::unexpected(problem_of(response));
}

asio::awaitable<wire::Outcome<wire::Ack>> Client::pours(
    std::string target, std::string body, std::chrono::milliseconds deadline
) {
    const http::Response response = co_await post(std::move(target), std::move(body), deadline);
    if (response.status == 200) {
        co_return wire::decode_ack(response.body);
    }
    co_return std::unexpected(problem_of(response));
}

Step advise(const wire::Problem& problem) noexcept {
    // A proxy between the two knows nothing of our actions.
    const bool ours = problem.code != "not_tapline";
    for (const auto& [action, step] : steps) {
        if (ours && problem.action == action) {
            return step;
        }
    }
    if (problem.status == 413) {
        return Step::split;
    }
    if (problem.status == 409) {
        return Step::resync;
    }
    if (problem.status == 426) {
        return Step::upgrade;
    }
    const bool passing = problem.status == 408 || problem.status == 429 || problem.status >= 500;
    return passing || !ours ? Step::retry : Step::wait;
}

}  // namespace tapline::sync
