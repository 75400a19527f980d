// ./test --long: campaigns at full length.
#pragma once

#include <cstdlib>

namespace tapline::test {

[[nodiscard]] inline bool is_long_run() {
    return std::getenv("TAPLINE_LONG") != nullptr;
}

/// The long run tries every round of a campaign, and a usual run every `stride`-th.
template <typename Number>
[[nodiscard]] Number stride_of(Number stride) {
    return is_long_run() ? 1 : stride;
}

}  // namespace tapline::test
