#include "central/ingest/gateway/problem.hpp"

#include <fmt/format.h>

#include "common/log.hpp"
#include "common/wire/make_problem.hpp"

namespace tapline::gateway {

namespace {

using namespace std::chrono_literals;
using wire::make_problem;

wire::Problem retry_problem(
    int status,
    const char* code,
    const char* title,
    std::chrono::seconds after,
    std::string detail = {}
) {
    auto problem = make_problem(status, code, title, "retry", std::move(detail));
    problem.retry_after = after;
    return problem;
}

}  // namespace

http::Response to_response(const wire::Problem& problem) {
    http::Response response(problem.status);
    response.headers.push_back(http::Header{"Content-Type", "application/problem+json"});
    if (problem.retry_after) {
        const auto seconds = std::to_string(problem.retry_after->count());
        response.headers.push_back(http::Header{"Retry-After", seconds});
    }
    response.body = wire::encode(problem);
    return response;
}

wire::Problem malformed(const std::string& detail) {
    return make_problem(
        400,
        "malformed",
        "the request doesn't follow docs/reference/wire.md",
        "wait",
        printable(detail)
    );
}

wire::Problem bad_http(const std::string& detail) {
    return make_problem(400, "bad_http", "this isn't HTTP/1.1", "wait", printable(detail));
}

wire::Problem no_controller() {
    return make_problem(
        400,
        "no_controller",
        "the request doesn't say which controller sent it",
        "wait",
        "send the header Tapline-Controller: 1 to 64 characters from A-Z a-z 0-9 . _ -"
    );
}

wire::Problem not_found(const std::string& target) {
    return make_problem(
        404, "not_found", "there is nothing at this path", "wait", printable(target, 100)
    );
}

wire::Problem unknown_revision(const std::string& id) {
    return make_problem(
        404, "unknown_revision", "this journal revision isn't published", "wait", printable(id, 100)
    );
}

wire::Problem method_not_allowed(const std::string& allowed) {
    return make_problem(
        405,
        "method_not_allowed",
        "this path doesn't take that method",
        "wait",
        fmt::format("use {}", allowed)
    );
}

wire::Problem oversized(std::size_t limit_bytes) {
    return make_problem(
        413,
        "oversized",
        "the body is too large",
        "split",
        fmt::format("at most {} bytes are read", limit_bytes)
    );
}

wire::Problem unsupported_media_type() {
    return make_problem(
        415,
        "unsupported_media_type",
        "the body must be JSON",
        "wait",
        "send Content-Type: application/json"
    );
}

wire::Problem header_too_large(std::size_t limit_bytes) {
    return make_problem(
        431,
        "header_too_large",
        "the header is too large",
        "wait",
        fmt::format("at most {} bytes are read", limit_bytes)
    );
}

wire::Problem no_certificate() {
    return make_problem(
        403,
        "no_certificate",
        "this device presented no certificate",
        "wait",
        "enrol it: tapline-agent enroll URL, with the token that an operator prints"
    );
}

wire::Problem wrong_authority() {
    return make_problem(
        403,
        "wrong_authority",
        "this certificate wasn't issued by central's authority",
        "wait",
        "the device was enrolled elsewhere, or central has another authority now; enrol it again"
    );
}

wire::Problem certificate_expired() {
    return make_problem(
        403,
        "certificate_expired",
        "the device's certificate has expired",
        "renew",
        "POST /v1/renew still accepts it for a limited time; agents renew automatically"
    );
}

wire::Problem tls_required() {
    return make_problem(
        403,
        "tls_required",
        "certificates are issued over TLS only",
        "wait",
        "use the https address of central"
    );
}

wire::Problem too_many_attempts() {
    return retry_problem(
        429, "too_many_attempts", "too many wrong codes came from this address", 60s
    );
}

wire::Problem no_authority() {
    return make_problem(
        501,
        "no_authority",
        "this central can't issue certificates",
        "wait",
        "the authority's key isn't here; see docs/reference/trust.md"
    );
}

wire::Problem internal() {
    return retry_problem(
        500, "internal", "central failed to process this request; its log says why", 5s
    );
}

wire::Problem not_ready() {
    return retry_problem(503, "not_ready", "central has no working connection to PostgreSQL", 1s);
}

wire::Problem wrong_schema(const std::string& detail) {
    return retry_problem(
        503,
        "wrong_schema",
        "the database isn't at the revision that central requires",
        5s,
        printable(detail)
    );
}

wire::Problem too_many_connections() {
    return retry_problem(
        503, "too_many_connections", "central has reached its connection limit", 5s
    );
}

wire::Problem not_your_turn(std::chrono::seconds wait) {
    return retry_problem(
        503,
        "not_your_turn",
        "devices resume one at a time",
        wait,
        fmt::format("this journal's turn is in {} s", wait.count())
    );
}

wire::Problem too_many_requests(std::chrono::seconds later) {
    return retry_problem(503, "overloaded", "central has reached its load limit", later);
}

wire::Problem journal_busy() {
    return retry_problem(
        503,
        "busy",
        "central hasn't answered this journal's previous batch yet",
        1s,
        "one batch of a journal is settled at a time"
    );
}

}  // namespace tapline::gateway
