#include "agent/endpoint/backend_health.hpp"

#include <catch2/catch.hpp>

#include "agent/endpoint/backend_api.hpp"

namespace tapline::test {

using namespace std::chrono_literals;

TEST_CASE("Only a recent good answer of the backend saves a probe", "[endpoint]") {
    endpoint::BackendHealth health;
    const MonoTime now(1h);
    CHECK(health.needs_probe(now, 60s));
    health.record_answer(401, now);
    CHECK(health.error().empty());
    CHECK_FALSE(health.needs_probe(now + 59s, 60s));
    CHECK(health.needs_probe(now + 60s, 60s));
    CHECK(health.needs_probe(now, 0s));
    health.record_answer(502, now);
    CHECK_THAT(health.error(), Catch::Contains("502"));
    CHECK(health.needs_probe(now, 60s));
    health.record_answer(200, now);
    CHECK(health.error().empty());
}

TEST_CASE("Only a valid age asks for a probe of the backend", "[endpoint]") {
    CHECK(
        endpoint::parse_backend_age("/tapline/endpoint?backend_age_s=30").value_or(0s).count() == 30
    );
    for (const std::string query :
         {"", "?", "?backend_age_s=", "?backend_age_s=-1", "?backend_age_s=99999999999"}) {
        CHECK_FALSE(endpoint::parse_backend_age("/tapline/endpoint" + query).has_value());
    }
}

}  // namespace tapline::test
