#include "agent/endpoint/pour_watch.hpp"

#include <catch2/catch.hpp>

#include "agent/endpoint/backend_api.hpp"

namespace tapline::test {

using namespace std::chrono_literals;
using endpoint::OfferOutcome;
using endpoint::PourWatch;
using journal::RecentPour;
using Step = PourWatch::Step;

namespace {

constexpr MonoTime granted_at{1h};

RecentPour recent_pour(const std::string& id, const std::string& card = "AA 01", int tap = 1) {
    RecentPour pour;
    pour.client_tx_id = id;
    pour.card_uid = card;
    pour.tap_id = tap;
    pour.is_valid = true;
    return pour;
}

PourWatch watch_after(const RecentPour& earlier) {
    return {{"aa01", 1}, {earlier}, granted_at};
}

}  // namespace

TEST_CASE("Only the pour that follows its authorisation is offered", "[endpoint]") {
    const RecentPour earlier = recent_pour("earlier");
    PourWatch watch = watch_after(earlier);
    const auto others = {recent_pour("a", "bb02"), recent_pour("b", "aa01", 2), earlier};
    CHECK(watch.next(others, granted_at) == Step::wait);
    CHECK(watch.next(others, granted_at + 1min) == Step::wait);
    CHECK(watch.next({recent_pour("own"), earlier}, granted_at + 1min) == Step::wait);
    CHECK(watch.next({recent_pour("own"), earlier}, granted_at + 1min + 1999ms) == Step::wait);
    CHECK(watch.next({recent_pour("own"), earlier}, granted_at + 1min + 2s) == Step::offer);
    CHECK(watch.pour().client_tx_id == "own");
    CHECK(watch.next({recent_pour("later"), recent_pour("own")}, granted_at + 2min) == Step::stop);
}

TEST_CASE("A held pour is offered at once, unless central has it or is on hold", "[endpoint]") {
    const auto step_with = [](bool RecentPour::*member, bool value) {
        RecentPour pour = recent_pour("own");
        pour.held = true;
        pour.*member = value;
        return watch_after({}).next({pour}, granted_at);
    };
    CHECK(step_with(&RecentPour::held, true) == Step::offer);
    CHECK(step_with(&RecentPour::acknowledged, true) == Step::acknowledged);
    CHECK(step_with(&RecentPour::central_on_hold, true) == Step::stop);
    CHECK(step_with(&RecentPour::is_valid, false) == Step::stop);
}

TEST_CASE("Offers slow down to one in ten seconds, and every watch ends", "[endpoint]") {
    PourWatch watch = watch_after({});
    CHECK_FALSE(watch.has_expired(granted_at + 15min));
    CHECK(watch.has_expired(granted_at + 15min + 1ms));
    static_cast<void>(watch.next({recent_pour("own")}, granted_at));
    for (const auto pause : {1s, 2s, 4s, 8s, 10s, 10s}) {
        watch.offer_failed(granted_at);
        CHECK((!watch.is_due(granted_at + pause - 1ms) && watch.is_due(granted_at + pause)));
    }
    CHECK_FALSE(watch.has_expired(granted_at + 12h));
    CHECK(watch.has_expired(granted_at + 12h + 1ms));
}

TEST_CASE("A pour counts as charged only if the backend accepts its id", "[endpoint]") {
    const auto outcome = [](int status, const std::string& body) {
        return endpoint::parse_offer_outcome(endpoint::json_response(status, body), "own");
    };
    CHECK(
        outcome(200, R"({"results":[{"client_tx_id":"own","status":"accepted"}]})") ==
        OfferOutcome::charged
    );
    for (const char* body :
         {R"({"results":[{"client_tx_id":"own","status":"audit_only"}]})",
          R"({"results":[{"client_tx_id":"other","status":"accepted"}]})",
          R"({"results":[7]})",
          R"({"results":{}})",
          "<html>"}) {
        CHECK(outcome(200, body) == OfferOutcome::declined);
    }
    CHECK(outcome(409, "") == OfferOutcome::declined);
    CHECK(outcome(500, "") == OfferOutcome::failed);
}

}  // namespace tapline::test
