#include "central/ops/rollback/change_effects.hpp"

#include <catch2/catch.hpp>

namespace tapline {

namespace {

change::ChangeEffects effects_of_statements(std::initializer_list<const char*> statements) {
    change::ChangeEffects effects;
    for (const char* statement : statements) {
        effects.add(statement, sql::analyze(statement));
    }
    return effects;
}

sql::Write balance_update() {
    return {sql::Write::Kind::update, {"", "guests"}, {"balance"}};
}

TEST_CASE("ChangeEffects.FollowsRenamesBackToTheFirstName") {
    const auto effects = effects_of_statements(
        {"ALTER TABLE guests RENAME balance TO credit",
         "ALTER TABLE guests RENAME TO members",
         "ALTER TABLE public.members RENAME credit TO cents",
         "ALTER TABLE members RENAME CONSTRAINT a TO b",
         "UPDATE members SET cents = cents * 100"}
    );
    const std::vector<change::Rename> expected{
        {{"", "guests"}, "", "members"}, {{"", "guests"}, "balance", "cents"}};
    CHECK(effects.renames == expected);
    CHECK(effects.writes.back() == balance_update());
}

TEST_CASE("ChangeEffects.ACastWritesNothing") {
    CHECK(effects_of_statements(
              {"ALTER TABLE guests ALTER a TYPE bigint, ALTER b TYPE bigint USING b::bigint"}
    )
              .writes.empty());
}

TEST_CASE("ChangeEffects.AComputedOrReplacedColumnIsWritten") {
    for (const char* statement :
         {"ALTER TABLE guests ALTER balance TYPE bigint USING (balance * 100)::bigint",
          "ALTER TABLE guests ALTER balance TYPE bigint USING cents::bigint",
          "ALTER TABLE guests DROP balance, ADD balance numeric",
          "ALTER TABLE guests RENAME cents TO balance"}) {
        CAPTURE(statement);
        CHECK(effects_of_statements({statement}).writes == std::vector{balance_update()});
    }
}

TEST_CASE("ChangeEffects.DynamicSqlMayWriteAnything") {
    CHECK(effects_of_statements({"DO $$ BEGIN EXECUTE 'SELECT 1'; END $$", "SELECT 1"})
              .may_write_anything);
}

}  // namespace

}  // namespace tapline
