#include <catch2/catch.hpp>

#include "central/ops/health/check_results.hpp"
#include "central/ops/health/read.hpp"
#include "common/strings.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

constexpr std::string_view reporting_device_sql = R"sql(
INSERT INTO tapline.controller (name, status, last_seen, examined_at, findings_complete, findings)
VALUES ('a', 'enrolled', now(), now(), true, '[{"check": "temperature", "text": "hot"}]');
INSERT INTO tapline.journal (journal_id, controller, depth, reported_at) VALUES (gen_random_uuid(), 'a', 0, now())
)sql";

}  // namespace

TEST_CASE(
    "A stored problem ends by a good result, and not by a check that couldn't run", "[checks]"
) {
    using checks::Verdict;
    const TestDatabase database;
    pg::Session session = database.connect();
    const auto after = [&session](Verdict verdict, const std::string& code) {
        const std::array lines{checks::Check{"drift", verdict, "“text”", "", "", code}};
        health::store_checks(session, "", lines, 60);
        std::vector<std::string> codes;
        for (const auto& result : health::read_check_results(session)) {
            codes.push_back(result.check.code);
        }
        return joined(codes, " ");
    };
    CHECK(after(Verdict::warn, "drift") == "drift");
    CHECK(after(Verdict::unknown, "") == "drift unknown");
    CHECK(after(Verdict::warn, "check_error") == "check_error drift");
    CHECK(after(Verdict::ok, "good") == "good");
}

TEST_CASE("More stored results than the limit are an error", "[checks]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    const auto add = [&session](std::int64_t first, std::int64_t last) {
        session.query(
            "INSERT INTO tapline.check_result SELECT '', 'a', '', n, 'ok', '', ''"
            " FROM generate_series($1::bigint, $2::bigint) n",
            first,
            last
        );
        return health::read_server_state(session).unread.contains("checks");
    };
    CHECK_FALSE(add(1, health::max_check_results));
    CHECK(add(0, 0));
}

TEST_CASE("Old findings stay, and are overdue only after hours online", "[checks]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    session.run(reporting_device_sql);
    const auto after_minutes = [&session](int minutes) -> std::string {
        session.query(
            "UPDATE tapline.controller SET examined_at = now() - make_interval(mins => $1::int)",
            minutes
        );
        const health::Device device = health::read_devices(session, "a").at(0);
        CHECK(device.findings.size() == 1);
        return device.findings_overdue ? "overdue" : device.has_fresh_findings ? "fresh" : "old";
    };
    CHECK(after_minutes(89) == "fresh");
    CHECK(after_minutes(179) == "old");
    CHECK(after_minutes(181) == "overdue");
    SECTION("those of an older agent never cover every check") {
        session.run("UPDATE tapline.controller SET findings_complete = false");
        CHECK(after_minutes(0) == "old");
    }
    SECTION("a metered link has six hours more") {
        session.run("UPDATE tapline.journal SET heartbeat_s = 1800");
        CHECK(after_minutes(449) == "fresh");
        CHECK(after_minutes(541) == "overdue");
    }
    SECTION("a device that was off for the night has only just returned") {
        session.run("UPDATE tapline.controller SET last_seen = now() - interval '14 hours'");
        session.run("UPDATE tapline.controller SET last_seen = now()");
        CHECK(after_minutes(14 * 60) == "old");
    }
}

}  // namespace tapline::test
