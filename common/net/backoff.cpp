#include "common/net/backoff.hpp"

#include <algorithm>

namespace tapline {

void Backoff::worked() noexcept {
    attempts_ = 0;
    had_session_ = true;
}

void Backoff::return_within(std::chrono::milliseconds spread) noexcept {
    constexpr std::chrono::milliseconds shortest_cap{3'000};
    if (limits_.by_fleet) {
        fleet_spread_ = spread;
        fleet_cap_ = std::max(shortest_cap, spread * 5 / 2);
    }
}

std::chrono::milliseconds Backoff::next(std::chrono::milliseconds retry_after) {
    const auto uniform = [this](std::chrono::milliseconds limit) {
        std::uniform_int_distribution<std::int64_t> draw(
            0, std::max<std::int64_t>(limit.count(), 0)
        );
        return std::chrono::milliseconds(draw(random_));
    };
    // 2^20 times the base is past any cap in use; a larger shift would overflow.
    const int exponent = std::min(attempts_, 20);
    // Central names no size before the first hello: after a power cut the devices may be up first.
    constexpr std::chrono::milliseconds unknown_cap{30'000};
    const auto known_cap = limits_.by_fleet ? unknown_cap : limits_.cap;
    const auto cap = std::min(limits_.cap, fleet_cap_.value_or(known_cap));
    auto ceiling = std::min(cap, limits_.base * (std::int64_t{1} << exponent));
    if (had_session_ && attempts_ == 0 && retry_after.count() <= 0) {
        ceiling = fleet_spread_.value_or(limits_.first_spread);
    }
    had_session_ = false;
    ++attempts_;
    const auto wait = uniform(ceiling);
    if (retry_after.count() <= 0) {
        return wait;
    }
    return std::max(wait, retry_after + uniform(retry_after / 2));
}

}  // namespace tapline
