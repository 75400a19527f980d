#include "agent/endpoint/authorisation.hpp"

#include <catch2/catch.hpp>

#include "agent/endpoint/backend_api.hpp"

namespace tapline::test {

using endpoint::AuthorisationHealth;
using endpoint::AuthorisationOutcome;
using namespace std::chrono_literals;

namespace {

AuthorisationOutcome answered(
    int status, const std::string& body = "{}", std::chrono::milliseconds took = 0ms
) {
    return endpoint::classify_authorisation(endpoint::json_response(status, body), took);
}

AuthorisationOutcome granted() {
    return answered(200, R"({"allowed":true})");
}

AuthorisationOutcome out_of_money() {
    return answered(403, R"({"detail":{"reason":"insufficient_funds"}})");
}

std::string failure_text(const std::optional<endpoint::AuthorisationFailure>& failure) {
    return failure ? to_string(*failure) : "none";
}

AuthorisationHealth after_a_run_of(const AuthorisationOutcome& outcome) {
    AuthorisationHealth health;
    for (int i = 0; i < AuthorisationHealth::failures_in_a_run; ++i) {
        CHECK_FALSE(health.failure().has_value());
        health.record(outcome);
    }
    CHECK(health.failure().has_value());
    return health;
}

}  // namespace

TEST_CASE("Only the backend's own reasons make an answer a refusal", "[endpoint]") {
    const auto [status, body, expected] = GENERATE(table<int, std::string, std::string>({
        {200, R"({"allowed":false})", "none"},
        {403, R"({"detail":{"reason":"shift_closed"}})", "none"},
        {403, R"({"detail":"Shift is closed"})", "none"},
        {403, R"({"detail":{"reason":"lost_card"}})", "none"},
        {409, R"({"detail":{"reason":"no_active_visit"}})", "none"},
        {409, R"({"detail":"Card already in use on Tap 2"})", "none"},
        {401, R"({"detail":"Not authenticated"})", "token 401"},
        {403, R"({"detail":"Not authenticated"})", "token 403"},
        {403, "<html>Forbidden</html>", "token 403"},
        {200, "<html>Log in to the Wi-Fi</html>", "other 200"},
        {404, R"({"detail":"Not Found"})", "other 404"},
        {422, R"({"detail":[]})", "other 422"},
        {500, R"({"detail":{"reason":"insufficient_funds"}})", "server_error 500"},
    }));
    CAPTURE(status, body);
    const AuthorisationOutcome outcome = answered(status, body);
    CHECK_FALSE(outcome.is_granted);
    CHECK(failure_text(outcome.failure) == expected);
    CHECK(failure_text(endpoint::parse_failure(expected)) == expected);
}

TEST_CASE("A grant that comes after the tap has given up is a failure", "[endpoint]") {
    CHECK(answered(200, R"({"allowed":true})", 4'999ms).is_granted);
    CHECK(failure_text(answered(200, R"({"allowed":true})", 5s).failure) == "slow 0");
}

TEST_CASE("No probe of the backend ends a run of refused tokens", "[endpoint]") {
    AuthorisationHealth health = after_a_run_of(answered(401));
    health.record_backend(false);
    health.record_backend(true);
    health.record_readable_journal();
    CHECK(failure_text(health.failure()) == "token 401");
    health.record(out_of_money());
    CHECK(failure_text(health.failure()) == "none");
}

TEST_CASE("A restart of the backend ends no run that began while it was up", "[endpoint]") {
    const int status = GENERATE(401, 500);
    AuthorisationHealth health = after_a_run_of(answered(status));
    health.record_backend(true);
    health.record(endpoint::classify_authorisation(std::nullopt, 1ms));
    health.record_backend(false);
    health.record_backend(true);
    CHECK(health.own_failure() == answered(status).failure);
    health.record(out_of_money());
    CHECK(health.failure().has_value() == (status == 500));
    health.record(granted());
    CHECK(failure_text(health.failure()) == "none");
}

TEST_CASE("Server errors during an outage end with it", "[endpoint]") {
    AuthorisationHealth health = after_a_run_of(answered(500));
    health.record_backend(false);
    CHECK(failure_text(health.own_failure()) == "none");
    health.record_backend(true);
    CHECK(failure_text(health.failure()) == "none");
}

TEST_CASE("A probe ends a run of failed connections", "[endpoint]") {
    AuthorisationHealth health =
        after_a_run_of(endpoint::classify_authorisation(std::nullopt, 1ms));
    health.record_backend(true);
    CHECK(failure_text(health.failure()) == "none");
}

TEST_CASE("A stored run counts only until the first new authorisation", "[endpoint]") {
    const endpoint::AuthorisationFailure stored{endpoint::FailureCause::token, 401};
    AuthorisationHealth health;
    health.resume(stored);
    CHECK(failure_text(health.failure()) == "token 401");
    health.record(granted());
    health.resume(stored);
    CHECK(failure_text(health.failure()) == "none");
    for (const char* torn : {"", "tok", "token", "token x", "token 99999999999"}) {
        CHECK_FALSE(endpoint::parse_failure(torn).has_value());
    }
}

}  // namespace tapline::test
