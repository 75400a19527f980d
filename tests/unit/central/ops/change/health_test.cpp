// What is said of a bar after a change, by what it was before.
#include <catch2/catch.hpp>

#include "central/ops/change/monitoring/matrix.hpp"

namespace {

using namespace tapline::change;

Health counted(std::int64_t transactions, std::int64_t rolled_back) {
    Health health;
    health.transactions = transactions;
    health.rolled_back = rolled_back;
    return health;
}

/// So many batches within 10 ms, the others within 100 ms.
Health settled(std::int64_t fast, std::int64_t slow) {
    Health health;
    health.settled_within = {{0.01, fast}, {0.1, fast + slow}, {1, fast + slow}};
    return health;
}

Reaction reaction_to(const Figures& usual, const Figures& now) {
    return compare(usual, now, {}, {.failing = Reaction::back_all}).reaction;
}

Reaction after(const Health& before, const Health& released, const Health& now) {
    return reaction_to(Meter().read(before), Meter(released).read(now));
}

}  // namespace

TEST_CASE("Pace.RestsLongerWhileSettlingIsSlowerAndStaysWithinItsLimits") {
    std::int64_t batches = 0;
    double took_s = 0;
    const auto after = [&](std::int64_t more, double each_s) {
        batches += more;
        took_s += static_cast<double>(more) * each_s;
        Health health;
        read_metrics(
            "tapline_settle_seconds_bucket{le=\"30\"} " + std::to_string(batches) +
                "\ntapline_settle_seconds_sum " + std::to_string(took_s) + "\n",
            health
        );
        return health;
    };
    const Health usual = after(1'000, 0.010);
    Pace pace(usual, usual, 20);
    pace.note(after(19, 0.013));
    CHECK(pace.rest_percent() == 100);
    pace.note(after(1, 0.013));
    CHECK(pace.rest_percent() == 200);
    for (int look = 0; look < 50; ++look) {
        pace.note(after(50, 0.5));
    }
    CHECK(pace.rest_percent() == 800);
    batches = 0;  // central was restarted
    took_s = 0;
    for (int look = 0; look < 50; ++look) {
        pace.note(after(50, 0.011));
    }
    CHECK(pace.rest_percent() == 25);
}

TEST_CASE("Pace.SeesASlowTailThatNeitherTheMeanNorOneLookShows") {
    const auto rest_with_one_slow_batch_in = [](std::int64_t so_many) {
        Health health;
        health.settled_within = {{0.01, 1'000}, {30, 1'000}};
        health.settling_s = 5;
        Pace pace(health, health, 20);
        for (std::int64_t more = 25; more <= 2'000; more += 25) {
            health.settled_within = {{0.01, 1'000 + more - more / so_many}, {30, 1'000 + more}};
            health.settling_s += 0.125;
            pace.note(health);
        }
        return pace.rest_percent();
    };
    CHECK(rest_with_one_slow_batch_in(50) >= 700);
    CHECK(rest_with_one_slow_batch_in(200) == 25);
}

TEST_CASE("Pace.LetsTheP99RiseByTheAllowedShareAndNoFurther") {
    // Every batch took at most 10 ms before the change. Now one in twenty takes `slow_s`.
    const auto rest_with_a_tail_of = [](double slow_s) {
        Health health;
        for (const double bound_s : {0.009, 0.01, 0.011, 0.012, 0.013, 30.0}) {
            health.settled_within[bound_s] = bound_s < 0.01 ? 950 : 1'000;
        }
        health.settling_s = 5;
        Pace pace(health, health, 20);
        for (int look = 0; look < 50; ++look) {
            for (auto& [bound_s, batches] : health.settled_within) {
                batches += bound_s < slow_s ? 38 : 40;
            }
            health.settling_s += 0.2;
            pace.note(health);
        }
        return pace.rest_percent();
    };
    CHECK(rest_with_a_tail_of(0.011) == 25);
    CHECK(rest_with_a_tail_of(0.013) == 800);
}

TEST_CASE("Health: a tenth of all transactions that fail says recover, a few that do say nothing") {
    const Health released = counted(1'000, 100);
    CHECK(after({}, released, counted(2'000, 200)) == Reaction::back_all);
    CHECK(after({}, released, counted(2'000, 199)) == Reaction::none);
    CHECK(after({}, released, counted(1'099, 199)) == Reaction::none);
}

TEST_CASE("Health: a program that ends its reads by a rollback, as it did before, fails nothing") {
    const Health before = counted(1'000, 500);
    CHECK(after(before, before, counted(2'000, 1'000)) == Reaction::none);
    CHECK(after(before, before, counted(2'000, 1'400)) == Reaction::warn);
    CHECK(after(counted(1'000, 50), before, counted(2'000, 700)) == Reaction::back_all);
}

TEST_CASE("Health: what is broken since the change says recover, what was before doesn't") {
    const auto with = [](FaultKind kind, const char* object, int count, int oid) {
        Figures figures;
        figures.faults = {{kind, object, count, oid}};
        return figures;
    };
    const Figures old = with(FaultKind::orphans, "k of t", 10, 1);
    CHECK(reaction_to({}, old) == Reaction::back_all);
    CHECK(reaction_to(old, old) == Reaction::none);
    CHECK(reaction_to(old, with(FaultKind::orphans, "k of t", 7, 2)) == Reaction::none);
    CHECK(reaction_to(old, with(FaultKind::orphans, "k of renamed", 10, 1)) == Reaction::none);
    CHECK(reaction_to(old, with(FaultKind::orphans, "k of t", 11, 1)) == Reaction::back_all);
    CHECK(reaction_to(old, with(FaultKind::orphans, "other of t", 1, 2)) == Reaction::back_all);
    CHECK(reaction_to(old, with(FaultKind::invalid_index, "i", 1, 1)) == Reaction::back_all);
    CHECK(reaction_to(old, with(FaultKind::unvalidated_constraint, "c", 1, 3)) == Reaction::warn);
}

TEST_CASE("Health: metrics that couldn't be read aren't fine") {
    Health unread;
    unread.metrics_unread = true;
    CHECK(after({}, {}, unread) == Reaction::warn);
    CHECK(after(unread, {}, {}) == Reaction::warn);
}

TEST_CASE("Health: slower settling asks a person") {
    const Health before = settled(1'000, 0);
    CHECK(after(before, before, settled(2'000, 0)) == Reaction::none);
    CHECK(after(before, before, settled(2'000, 500)) == Reaction::ask);
    CHECK(after(before, before, settled(1'000, 50)) == Reaction::none);
}

TEST_CASE("Health: slower statements warn, then ask") {
    const auto calls = [](std::int64_t count, double ms) {
        Health health;
        health.calls = count;
        health.calls_ms = ms;
        return health;
    };
    const Health before = calls(10'000, 10'000);
    CHECK(after(before, before, calls(20'000, 21'000)) == Reaction::none);
    CHECK(after(before, before, calls(20'000, 23'000)) == Reaction::warn);
    CHECK(after(before, before, calls(20'000, 26'000)) == Reaction::ask);
}

TEST_CASE("Health: the gateway's own figures are read from its metrics") {
    Health health;
    read_metrics(
        "# HELP tapline_requests_total x\n"
        "tapline_requests_total{route=\"pours\",status=\"200\"} 90\n"
        "tapline_requests_total{route=\"pours\",status=\"503\"} 10\n"
        "tapline_settle_seconds_bucket{le=\"0.005\"} 7\n"
        "tapline_settle_seconds_bucket{le=\"+Inf\"} 9\n"
        "nonsense\n\ntapline_requests_total{status=\"500\"} NaN",
        health
    );
    CHECK(health.requests == 100);
    CHECK(health.failed_requests == 10);
    CHECK(health.settled_within == std::map<double, std::int64_t>{{0.005, 7}});
}
