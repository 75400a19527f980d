#include <catch2/catch.hpp>

#include "central/ops/health/machine.hpp"

namespace tapline::health {

TEST_CASE("The page's certificate is renewed only by the CA that made it", "[page]") {
    const UtcTime start{std::chrono::seconds(1'800'000'000)};
    const UtcTime late = start + trust::server_lifetime + std::chrono::days(1);
    const std::int64_t late_s = late.time_since_epoch() / std::chrono::seconds(1);
    const auto authority = trust::make_authority(pki::Key::generate(), start);
    const auto issue = [&](const trust::Authority& by) {
        return trust::issue_server(by, pki::Key::generate(), {"bar"}, start).pem();
    };
    const trust::Material fleet{"", issue(authority), "", authority};
    const std::string own = issue(authority);
    const std::string foreign = issue(trust::make_authority(pki::Key::generate(), start));

    CHECK(trust::extended_chain(own, fleet, start) == own);
    CHECK(page_certificate_end_s(own, fleet) < late_s);
    CHECK(page_certificate_end_s(trust::extended_chain(own, fleet, late), fleet) > late_s);
    CHECK(trust::extended_chain(foreign, fleet, late) == foreign);
    CHECK(trust::extended_chain(own, std::nullopt, late) == own);
    CHECK_THROWS(trust::extended_chain("half written", fleet, late));
    CHECK(page_certificate_end_s(fleet.server_chain, fleet) == 0);
}

}  // namespace tapline::health
