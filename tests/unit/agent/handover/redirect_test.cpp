#include <catch2/catch.hpp>

#include "agent/doctor/second_sender.hpp"
#include "agent/doctor/tap_phase.hpp"
#include "agent/handover/endpoint_files.hpp"
#include "common/config.hpp"

namespace tapline::test {

TEST_CASE("A tap is idle only without a card and after its pour is written", "[handover]") {
    const auto idle = [](const std::string& members) {
        return doctor::parse_tap_phase(R"({"schema_version":1,"updated_at":"t",)" + members + "}")
            .value()
            .idle;
    };
    CHECK(idle(R"("phase":"idle","card_present":false)"));
    CHECK(idle(R"("phase":"blocked","reason_code":"processing_sync","card_present":false)"));
    CHECK_FALSE(idle(R"("phase":"idle","card_present":true)"));
    CHECK_FALSE(idle(R"("phase":"idle")"));
    for (const std::string phase :
         {"authorizing", "authorized", "pouring", "finished", "blocked", "new"}) {
        CHECK_FALSE(idle(R"("card_present":false,"phase":")" + phase + "\""));
    }
}

TEST_CASE("A phase file of an unknown format tells nothing", "[handover]") {
    for (const auto* text :
         {"", "[]", "{", R"({"schema_version":1})", R"({"schema_version":2,"updated_at":"t"})"}) {
        CHECK_FALSE(doctor::parse_tap_phase(text).has_value());
    }
}

TEST_CASE("A backend is an http or https URL without a password", "[handover]") {
    for (const auto* url :
         {"http://hub", "http://hub/bar", "https://hub.example:65535/", "http://[::1]:8000"}) {
        CHECK(handover::is_backend_url(url));
    }
    for (const auto* url :
         {"",
          "hub:80",
          "http://",
          "http://u:p@hub",
          "http://hub/?a",
          "http://hub:0",
          "http://hub:65536",
          "http://a\nb"}) {
        CHECK_FALSE(handover::is_backend_url(url));
    }
}

TEST_CASE("The endpoint listens only on the loopback", "[handover]") {
    CHECK(handover::is_listen_address("127.0.0.1:9000"));
    for (const auto* address :
         {"0.0.0.0:9000", "127.0.0.1", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:1/"}) {
        CHECK_FALSE(handover::is_listen_address(address));
    }
}

TEST_CASE("endpoint.toml keeps unusual journal paths", "[handover]") {
    const doctor::EndpointConfig config{"http://hub:8000", {R"(/a "b"\c.db)", "/100%.db"}};
    auto file = ConfigFile::parse(handover::endpoint_config_text(config), "endpoint.toml");
    CHECK(file.texts("journals") == config.journals);
}

TEST_CASE("An intercepted pour doesn't hide another program that calls the backend", "[handover]") {
    doctor::SenderFacts facts;
    facts.endpoint_url = "http://127.0.0.1:8471";
    facts.intercepted_seq = 3;
    CHECK(evaluate_second_sender(facts).verdict == doctor::Verdict::ok);
    facts.direct.emplace_back();
    CHECK(evaluate_second_sender(facts).verdict == doctor::Verdict::warn);
    facts.has_endpoint = true;
    CHECK(evaluate_second_sender(facts).verdict == doctor::Verdict::fail);
}

TEST_CASE("An endpoint that doesn't read the journal fails its check", "[handover]") {
    doctor::SenderFacts facts;
    facts.endpoint_url = "http://127.0.0.1:8471";
    facts.endpoint_answers = true;
    CHECK(evaluate_endpoint(facts).verdict == doctor::Verdict::fail);
    facts.endpoint_reads_journal = true;
    CHECK(evaluate_endpoint(facts).verdict == doctor::Verdict::ok);
}

TEST_CASE("The doctor warns of pours that nobody has charged in an outage", "[handover]") {
    doctor::SenderFacts facts;
    facts.booked_in_all = 2;
    facts.unpaid_waiting = 3;
    CHECK(evaluate_backend_fallback(facts).verdict == doctor::Verdict::ok);
    facts.central_is_away = true;
    CHECK(evaluate_backend_fallback(facts).verdict == doctor::Verdict::warn);
    CHECK_THAT(evaluate_backend_fallback(facts).measured, Catch::Contains("3 waiting pours"));
}

TEST_CASE("The doctor warns while pours that the backend has charged wait", "[handover]") {
    doctor::SenderFacts facts;
    CHECK(evaluate_backend_fallback(facts).verdict == doctor::Verdict::skip);
    facts.booked_in_all = 3;
    CHECK(evaluate_backend_fallback(facts).verdict == doctor::Verdict::ok);
    facts.booked_waiting = 2;
    CHECK(evaluate_backend_fallback(facts).verdict == doctor::Verdict::warn);
    CHECK_THAT(evaluate_backend_fallback(facts).measured, Catch::Contains("2 waiting pours"));
    facts.endpoint_answers = true;
    facts.stale_hold_marker = "/j.tapline.hold";
    CHECK_THAT(evaluate_backend_fallback(facts).what_to_do, Catch::Contains("rm /j.tapline.hold"));
}

}  // namespace tapline::test
