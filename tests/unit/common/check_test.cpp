#include "common/check.hpp"

#include <vector>

#include <catch2/catch.hpp>

namespace tapline::checks {

TEST_CASE("A report names each check without a result once", "[check]") {
    std::vector<Check> report{{"disk", Verdict::ok, ""}, {"tls", Verdict::skip, ""}};
    CHECK(unchecked_text(report).empty());
    report.insert(report.end(), 2, {"integrity", Verdict::unknown, "no answer"});
    CHECK(unchecked_text(report).ends_with(": integrity.\n"));
    CHECK_THAT(report_text(report, true), Catch::Contains(" 1 check has no result."));
}

}  // namespace tapline::checks
