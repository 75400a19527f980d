#include "central/ops/change/impact/restore_risk.hpp"

#include <catch2/catch.hpp>

namespace tapline::change {

namespace {

RestoreRisk risk_of(const catalog::ObjectId& name, const char* attribute, const char* value) {
    const catalog::Catalog before{15, {}, {{"table t", {}}, {"function f()", {}}}};
    catalog::Catalog after = before;
    after.objects[name] = {
        {{attribute, value}}, name.kind() == "function" ? "" : "table t", "", ""};
    return assess_restore_risk(before, after);
}

}  // namespace

TEST_CASE("Plain columns, keys and indexes need no trial dump", "[change]") {
    CHECK_FALSE(risk_of("table t column c", "default", "now()").has_definitions);
    CHECK_FALSE(risk_of("table t constraint k", "definition", "UNIQUE (c)").has_definitions);
    CHECK_FALSE(
        risk_of("index i", "definition", "CREATE INDEX i ON t USING btree (c)").has_definitions
    );
    CHECK(risk_of("index i", "definition", "CREATE INDEX i ON t USING btree (f(c))").has_definitions
    );
    CHECK(risk_of("table t constraint k", "definition", "CHECK (f())").has_definitions);
    CHECK(risk_of("table t column c", "generated", "f()").relations == std::set<std::string>{"t"});
}

TEST_CASE("Only an altered function puts other tables at risk", "[change]") {
    CHECK(risk_of("function f()", "body", "SELECT 2").alters_code);
    CHECK_FALSE(risk_of("function g()", "body", "SELECT 2").alters_code);
}

}  // namespace tapline::change
