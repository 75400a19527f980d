#include "central/ingest/gateway/heartbeat_grouper.hpp"

#include <expected>
#include <map>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>

#include "central/ingest/gateway/problem.hpp"

namespace tapline::gateway {

namespace {

using namespace std::chrono_literals;

/// One heartbeat has just been stored. Each reply's cursor is the number of its request, and number
/// 2 needs the full hello.
struct GrouperFixture {
    using Answers = std::map<int, std::string>;
    enum class Database { works, away, throws };

    Database database = Database::works;
    std::vector<std::vector<fleet::HelloRequest>> groups;
    Answers answers;
    std::map<int, std::int64_t> server_utc_ms;  ///< the store says 0
    HeartbeatGrouper grouper{std::bind_front(&GrouperFixture::store, this)};
    boost::asio::io_context io;

    GrouperFixture() {
        submit(0);
        REQUIRE(answers == Answers{{0, "0"}});
        answers.clear();
        groups.clear();
    }

    boost::asio::awaitable<HeartbeatGrouper::Stored> store(std::vector<fleet::HelloRequest> group) {
        if (database == Database::throws) {
            throw std::runtime_error("a bug");
        }
        if (database == Database::away) {
            co_return std::unexpected(not_ready());
        }
        fleet::HeartbeatReplies replies;
        for (const auto& request : groups.emplace_back(std::move(group))) {
            auto& reply = replies.emplace_back();
            if (request.hello.max_seq != 2) {
                reply.emplace().cursor = request.hello.max_seq;
            }
        }
        co_return replies;
    }

    void submit(int number, std::int64_t depth = 0, std::chrono::milliseconds interval = 1h) {
        fleet::HelloRequest request;
        request.hello.max_seq = request.hello.clock.utc_ms = number;
        request.hello.depth = depth;
        const auto record =
            [this, number](const std::exception_ptr& failure, const HeartbeatOutcome& outcome) {
                if (!outcome) {
                    answers[number] = failure ? "thrown" : "full hello";
                } else if (const auto& reply = *outcome) {
                    answers[number] = std::to_string(reply->cursor);
                    server_utc_ms[number] = reply->server_utc_ms;
                } else {
                    answers[number] = reply.error().code;
                }
            };
        boost::asio::co_spawn(io, grouper.submit(std::move(request), interval), record);
        io.restart();
        io.poll();
    }
};

}  // namespace

TEST_CASE("Idle heartbeats wait, and a device with pours ends the wait", "[heartbeat]") {
    GrouperFixture f;
    f.submit(1);
    f.submit(2);
    CHECK(f.groups.empty());
    f.submit(3, 1);
    CHECK(f.groups.size() == 1);
    CHECK(f.answers == GrouperFixture::Answers{{1, "1"}, {2, "full hello"}, {3, "3"}});
    f.submit(4, 1);
    CHECK(f.answers[4] == "4");
}

TEST_CASE("A group of heartbeats is stored when it is full", "[heartbeat]") {
    GrouperFixture f;
    for (int number = 1; number <= 33; ++number) {
        f.submit(number);
        CHECK(f.answers.size() == (number < 32 ? 0U : 32U));
    }
}

TEST_CASE("A lone heartbeat is stored after an interval that grows with the fleet", "[heartbeat]") {
    GrouperFixture f;
    f.submit(1, 0, 50ms);
    f.io.run_for(60s);
    CHECK(f.answers[1] == "1");
    CHECK(heartbeat_group_interval(1, 256) == 0ms);
    CHECK(heartbeat_group_interval(1'000, 256) == 500ms);
    CHECK(heartbeat_group_interval(50'000, 128) == 500ms);
    CHECK(heartbeat_group_interval(50'000, 127) == 0ms);
}

TEST_CASE("A heartbeat's wait biases neither side's view of the other's clock", "[heartbeat]") {
    GrouperFixture f;
    f.submit(0);
    f.submit(1'000);
    std::this_thread::sleep_for(20ms);
    f.submit(3, 1);
    CHECK(f.groups.at(0).at(0).hello.clock.utc_ms == 0);
    const std::int64_t waited_ms = f.groups.at(0).at(1).hello.clock.utc_ms - 1'000;
    CHECK(waited_ms >= 20);
    CHECK(f.server_utc_ms.at(1'000) == -waited_ms / 2);
}

TEST_CASE("A failure reaches each heartbeat of its group, and no later one", "[heartbeat]") {
    using Database = GrouperFixture::Database;
    GrouperFixture f;
    f.database = GENERATE(Database::away, Database::throws);
    const std::string expected = f.database == Database::away ? not_ready().code : "thrown";
    f.submit(1);
    f.submit(3, 1);
    f.database = Database::works;
    f.submit(4, 1);
    CHECK(f.answers == GrouperFixture::Answers{{1, expected}, {3, expected}, {4, "4"}});
}

}  // namespace tapline::gateway
