#include "common/net/transfer_deadline.hpp"

#include <catch2/catch.hpp>

using namespace std::chrono_literals;
using tapline::TransferDeadline;

namespace {

/// When a transfer at a steady rate misses a deadline of ten seconds.
std::chrono::seconds expiry_at_rate(std::uint64_t bytes_per_s, tapline::MinimumRate rate) {
    TransferDeadline deadline(TransferDeadline::Time(10s), rate);
    auto now = 1s;
    for (; now < 1h && TransferDeadline::Time(now) < deadline.expiry(); ++now) {
        deadline.add_bytes(bytes_per_s, TransferDeadline::Time(now));
    }
    return now;
}

}  // namespace

TEST_CASE("TransferDeadline: the minimum rate lasts until the limit, and a lower one doesn't") {
    const tapline::MinimumRate rate{500, 30s, 600s};
    CHECK(expiry_at_rate(0, rate) == 10s);
    CHECK(expiry_at_rate(250, rate) == 19s);
    CHECK(expiry_at_rate(500, rate) == 610s);
    CHECK(expiry_at_rate(1'000'000, rate) == 610s);
    CHECK(expiry_at_rate(1'000'000, {}) == 10s);
}

TEST_CASE("TransferDeadline: a burst doesn't pay for a long stall") {
    TransferDeadline deadline(TransferDeadline::Time(10s), {500, 30s, 600s});
    deadline.add_bytes(1'000'000, TransferDeadline::Time(1s));
    CHECK(deadline.expiry() == TransferDeadline::Time(31s));
}
