#include "central/ops/change/impact/lock_limit.hpp"

#include <catch2/catch.hpp>

namespace tapline {

namespace {

change::Plan plan_with_hazard(const char* hazard, std::int64_t limit_ms, bool in_pieces = false) {
    revision::Revision step;
    step.id = "aaaa";
    step.file = "aaaa.sql";
    step.upgrade.batches.resize(in_pieces ? 1 : 0);
    change::Plan plan;
    plan.findings.push_back({step.file, 0, hazard, lint::Severity::block});
    change::place_under_lock_limit(step, limit_ms, plan);
    return plan;
}

bool is_write_under_limit(const char* sql) {
    revision::Revision step;
    step.id = "aaaa";
    step.upgrade.statements = {
        {"ALTER TABLE t ADD fresh int, ADD IF NOT EXISTS maybe int", 1}, {sql, 2}};
    change::Plan plan;
    plan.findings.push_back({"", 2, "whole_table_write", lint::Severity::block});
    change::place_under_lock_limit(step, 500, plan);
    return !is_blocked_by_lint(plan);
}

change::Rehearsal rehearsal_taking(std::int64_t ms, bool downgrade_proven) {
    change::Rehearsal rehearsal;
    rehearsal.steps = {{"aaaa", ms}, {"another_step", 60'000}};
    rehearsal.downgrade_proven = downgrade_proven;
    return rehearsal;
}

}  // namespace

TEST_CASE("LockLimit.PermitsAStepOnlyBelowTheLimit") {
    const change::Plan plan = plan_with_hazard("blocks_writes", 500);
    CHECK_FALSE(is_blocked_by_lint(plan, rehearsal_taking(499, false)));
    CHECK(is_blocked_by_lint(plan, rehearsal_taking(500, true)));
}

TEST_CASE("LockLimit.CoversOnlyLocksOfOneTransaction") {
    for (const char* hazard :
         {"data_loss", "breaks_clients", "guard_disabled", "cannot_be_checked"}) {
        CHECK(is_blocked_by_lint(plan_with_hazard(hazard, 500), rehearsal_taking(1, true)));
    }
    CHECK(is_blocked_by_lint(plan_with_hazard("blocks_writes", 0)));
    CHECK(is_blocked_by_lint(plan_with_hazard("blocks_writes", 500, true)));
}

TEST_CASE("LockLimit.WrittenRowsNeedAProvenDowngrade") {
    for (const char* hazard : {"table_rewrite", "whole_table_write"}) {
        CHECK(is_blocked_by_lint(plan_with_hazard(hazard, 500), rehearsal_taking(1, false)));
        CHECK_FALSE(is_blocked_by_lint(plan_with_hazard(hazard, 500), rehearsal_taking(1, true)));
    }
}

TEST_CASE("LockLimit.NeverCoversOverwrittenValues") {
    for (const char* sql :
         {"UPDATE public.t SET fresh = a",
          "INSERT INTO t TABLE u ON CONFLICT DO NOTHING",
          "ALTER TABLE t ALTER a TYPE bigint, ALTER b TYPE text USING b::text"}) {
        INFO(sql);
        CHECK(is_write_under_limit(sql));
    }
    for (const char* sql :
         {"UPDATE t SET fresh = a, a = NULL",
          "UPDATE t SET maybe = 1",
          "UPDATE u SET fresh = 1",
          "WITH w AS (UPDATE t SET a = 1) SELECT",
          "INSERT INTO t TABLE u ON CONFLICT (id) DO UPDATE SET a = 1",
          "MERGE INTO t USING u ON true WHEN MATCHED THEN UPDATE SET a = 1",
          "DO $$ BEGIN UPDATE t SET a = 1; END $$",
          "ALTER TABLE t ALTER a TYPE text USING left(a, 9)",
          "ALTER TABLE t ALTER a TYPE text USING a::varchar(9)",
          "ALTER TABLE t ALTER a TYPE text USING b",
          "unreadable"}) {
        INFO(sql);
        CHECK_FALSE(is_write_under_limit(sql));
    }
}

TEST_CASE("LockLimit.IsStoredAndApprovedWithThePlan") {
    const auto read = change::Json(plan_with_hazard("blocks_writes", 500)).get<change::Plan>();
    CHECK(read.lock_limit_ms == 500);
    CHECK(is_under_lock_limit(read, "aaaa"));
    CHECK(digest_of(read) != digest_of(plan_with_hazard("blocks_writes", 501)));
}

}  // namespace tapline
