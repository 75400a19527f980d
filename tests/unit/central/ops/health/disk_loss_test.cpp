#include "central/ops/health/disk_loss.hpp"

#include <catch2/catch.hpp>

#include "central/ops/health/server_problems.hpp"

namespace tapline::health {

TEST_CASE("A lost disk costs what the best protection lacks", "[disk_loss]") {
    State state;
    state.now = when_of("2026-11-20 22:00:00+01");
    const auto cost = [&state] { return disk_loss_text(disk_loss_of(state), state.now); };
    CHECK(cost() == "everything");
    state.backup = when_of("2026-11-20 03:00:00+01");
    CHECK(cost() == "everything since 03:00, if the backups survive");
    state.offsite.newest = when_of("2026-11-19 03:00:00+01");
    state.replication.copy.emplace();
    CHECK(cost() == "everything since 2026-11-19 03:00");
    state.policy.host_protects_data = true;
    CHECK(disk_loss_of(state).extent == "host");
    state.replication.nearest =
        Standby{"db2", GENERATE(std::optional<std::int64_t>(), (1 << 20) + 1)};
    CHECK(cost() == "what db2 hasn't received yet");
    state.replication.nearest->lag_bytes = 1 << 20;
    CHECK(cost() == "about a second");
    state.unread["replication"] = {"timeout"};
    CHECK(disk_loss_of(state).extent == "unknown");
}

TEST_CASE("A continuous copy is a problem only if it has stopped, lags or says so", "[disk_loss]") {
    const auto problem_of = [](const ContinuousCopy& copy) {
        State state;
        state.replication.copy = copy;
        std::vector<Problem> problems;
        add_server_problems(state, problems);
        return problems.empty() ? "" : problems.front().kind;
    };
    CHECK(problem_of({true, 64 << 20}).empty());
    CHECK(problem_of({true, (64 << 20) + 1}) == "continuous_copy_lag");
    CHECK(problem_of({false, 0}) == "continuous_copy");
    CHECK(problem_of({true, 0, true}) == "continuous_copy_overdue");
    CHECK(problem_of({true, 0, false, true}) == "continuous_copy_kept");
}

}  // namespace tapline::health
