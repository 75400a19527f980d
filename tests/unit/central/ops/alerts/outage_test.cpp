// How central tells of its own failure.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "central/ops/alerts/messages.hpp"
#include "central/ops/alerts/serving_lock.hpp"
#include "common/net/pki.hpp"

namespace tapline::alerts {

TEST_CASE("Failed starts have the same cause if only their numbers differ", "[outage]") {
    const auto cause_of = [](const char* code, const char* message) {
        return failed_start({ErrorKind::usage, code, message}).cause;
    };
    const std::string cause = cause_of("config", "line 3: no setting named colour");
    CHECK(cause == cause_of("config", "line 14: no setting named colour"));
    CHECK(cause != cause_of("config", "line 3: no setting named size"));
    CHECK(cause != cause_of("other", "line 3: no setting named colour"));
}

TEST_CASE("A failed start is urgent and gives its cause without row values", "[outage]") {
    const Error error(ErrorKind::pg, "x", "no column\nleft_ml DETAIL:  Anna", "rename it");
    const webhook::Message message = outage_message(failed_start(error), "bar1", 0);
    CHECK(message.urgent);
    CHECK_THAT(message.text, Catch::StartsWith("Problem: Central on bar1 can't start"));
    CHECK_THAT(message.text, Catch::Contains("no column left_ml\nWhat to do: rename it. "));
}

TEST_CASE("A recovery ends each announced kind once", "[outage]") {
    const auto body = nlohmann::json::parse(
        recovery_message({"start-1", cause_database_lost, "start-2", cause_stopped}, "bar1", 0).json
    );
    std::vector<std::string> kinds;
    for (const auto& problem : body["problems"]) {
        kinds.push_back(problem["kind"]);
    }
    CHECK(kinds == std::vector<std::string>{"database", "start_failed", "no_central"});
    CHECK(body["text"] == "Resolved: Central on bar1 serves again.");
}

TEST_CASE("The serving lock is free only after a central has used it and ended", "[outage]") {
    const auto directory =
        std::filesystem::temp_directory_path() / ("tapline-outage-" + pki::random_code(12));
    std::filesystem::create_directory(directory);
    const auto looks_stopped = [&directory] { return ServingLock(directory).stays_free_for({}); };
    CHECK_FALSE(looks_stopped());
    {
        ServingLock serving(directory);
        serving.create();
        CHECK(looks_stopped());
        REQUIRE(serving.try_lock_for_serving());
        CHECK_FALSE(looks_stopped());
        CHECK_FALSE(ServingLock(directory).try_lock_for_announcing());
    }
    CHECK(looks_stopped());
    CHECK_FALSE(ServingLock("").try_lock_for_announcing());
    std::filesystem::remove_all(directory);
}

}  // namespace tapline::alerts
