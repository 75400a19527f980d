// What is shown of a webhook's URL and of its receiver's answer.
#include <catch2/catch.hpp>

#include "central/ops/webhook/receiver.hpp"
#include "central/ops/webhook/refusal.hpp"

namespace tapline::webhook {

TEST_CASE("A password that cuts its URL short is refused and never shown", "[webhook]") {
    const std::string password = GENERATE("Tq81/4Hc", "Tq81#9", "Tq81?6", "1281/x", "a@Tq81/x");
    const Receiver receiver{Format::ntfy, "https://me:" + password + "@ntfy.example/taps"};
    CHECK(receiver.host() == "(hidden)");
    CHECK_THROWS_WITH(check_receivers({receiver}, "alerts"), !Catch::Contains("81"));
    CHECK_THAT(without_url_secrets("no host " + password, receiver.url), !Catch::Contains("81"));
}

TEST_CASE("A password is hidden in the forms that a receiver sees", "[webhook]") {
    CHECK(without_url_secrets("bob:a/b@c", "http://bob:a%2Fb%40c@t.example/") == "bob:***");
    CHECK(without_url_secrets("Ym9iOkh1bnRlcjIy", "http://bob:Hunter22@t.example/") == "***");
    CHECK(without_url_secrets("x/token", "http://t.example/?key=x%2Ftoken%") == "x/***");
}

TEST_CASE("An @ elsewhere in a URL is accepted", "[webhook]") {
    const Receiver channel{Format::telegram, "https://t.example/bot1:x/send?chat_id=@staff"};
    const Receiver with_port{Format::json, "https://me:pw@t.example:8443/a@b"};
    CHECK_NOTHROW(check_receivers({channel, with_port}, "alerts"));
    CHECK(channel.host() == "t.example");
    CHECK(without_url_secrets("bot1 has no chat_id", channel.url) == "*** has no chat_id");
}

TEST_CASE("A refusal gives its reason and a limited wait", "[webhook]") {
    const Refusal moved = parse_refusal(
        R"({"description": "moved\u001b", "parameters": {"migrate_to_chat_id": -7, "retry_after": 9}})",
        "",
        0
    );
    CHECK(moved.reason == "moved ; the new chat_id is -7");
    CHECK(moved.retry_after_s == 9);
    CHECK(parse_refusal("<html>", "", 0).reason.empty());
    CHECK(parse_refusal(R"({"parameters": []})", "60", 0).retry_after_s == 60);
    CHECK(parse_refusal("", "Thu, 01 Jan 1970 00:02:00 GMT", 20).retry_after_s == 100);
    CHECK(parse_refusal("", "-5", 0).retry_after_s == 0);
    CHECK(parse_refusal("", "99999999999999999999", 0).retry_after_s == max_retry_after_s);
}

}  // namespace tapline::webhook
