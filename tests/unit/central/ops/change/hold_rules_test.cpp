#include "central/ops/change/hold_rules.hpp"

#include <catch2/catch.hpp>

namespace tapline::change {

TEST_CASE("Taps are served only during the statements that the plan puts outside the hold") {
    Plan plan;
    plan.outside_hold["x0002"] = {1};
    const HoldRules rules{plan};
    CHECK(rules.for_piece("x0002", 0, false) == HoldNeed::hold);
    CHECK(rules.for_piece("x0002", 1, false) == HoldNeed::none);
    CHECK(rules.for_piece("x0003", 1, true) == HoldNeed::pause);
    CHECK(rules.for_checks(false) == HoldNeed::none);
    CHECK(rules.for_checks(true) == HoldNeed::pause);

    const HoldRules one_hold{plan, true};
    CHECK(one_hold.for_piece("x0002", 1, false) == HoldNeed::hold);
    CHECK(one_hold.for_checks(false) == HoldNeed::hold);
}

TEST_CASE("A resumed change takes its backup beside the taps only if they may pour between steps") {
    Plan plan;
    const HoldRules rules{plan};
    CHECK(rules.for_backup(true, false) == HoldNeed::hold);
    plan.backup_outside_hold = true;
    CHECK(rules.for_backup(true, false) == HoldNeed::none);
    CHECK(rules.for_backup(false, false) == HoldNeed::hold);
    plan.outside_hold["x0002"] = {1};
    CHECK(rules.for_backup(false, false) == HoldNeed::none);
    CHECK(rules.for_backup(false, true) == HoldNeed::pause);
    plan.kept_in_hold = {"x0003 needs the old column"};
    CHECK(rules.for_backup(false, false) == HoldNeed::hold);
}

}  // namespace tapline::change
