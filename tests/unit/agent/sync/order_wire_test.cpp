// The members of the hello and its reply that carry user revisions.
#include <string>

#include <catch2/catch.hpp>

#include "common/error.hpp"
#include "common/wire/wire.hpp"

namespace tapline::wire {

TEST_CASE("Order wire: a report is optional, and no message makes the hello invalid") {
    Hello hello;
    CHECK_FALSE(decode_hello(encode(hello)).user_revisions);
    const AttemptOutcome outcome{1'795'197'600'000, AttemptState::failed, "foam", "code", "why"};
    hello.user_revisions = UserRevisionReport{"glass", std::string(64, 'a'), "", false, outcome};
    CHECK((decode_hello(encode(hello)).user_revisions == hello.user_revisions));
    hello.user_revisions->outcome->message = std::string(5'000, '\0') + "\xff";
    CHECK(decode_hello(encode(hello)).user_revisions->outcome->message.starts_with("\\x00"));
}

TEST_CASE("Order wire: an order is optional and limited, and its ids can't change a URL") {
    HelloReply reply;
    CHECK_FALSE(decode_hello_reply(encode(reply)).user_revisions);
    reply.user_revisions = UserRevisionDirectives{"glass", {"0017"}, RevisionOrder{7, true, ""}};
    auto& steps = reply.user_revisions->order->steps;
    steps.assign(max_order_steps, {"foam", std::string(64, 'b')});
    CHECK((decode_hello_reply(encode(reply)).user_revisions == reply.user_revisions));
    steps.push_back(steps.front());
    CHECK_THROWS_AS(decode_hello_reply(encode(reply)), Error);
    steps = {{"../status", ""}};
    CHECK_THROWS_AS(decode_hello_reply(encode(reply)), Error);
}

TEST_CASE("Order wire: a file arrives byte for byte") {
    const RevisionFile file{"glass", "\xEF\xBB\xBF-- é\r\n" + std::string(60'000, '"')};
    CHECK((decode_revision_file(encode(file)).text == file.text));
    CHECK_THROWS_AS(decode_revision_file(R"({"id":"glass"})"), Error);
}

}  // namespace tapline::wire
