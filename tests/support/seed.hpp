// The seed of a test that draws random inputs.
#pragma once

#include <cstdlib>
#include <random>
#include <string>

#include "tests/support/long_run.hpp"

namespace tapline::test {

/// TAPLINE_TEST_SEED if it is set. Otherwise only the long run draws a new seed, so that a usual
/// run fails because of a change, and not by chance.
[[nodiscard]] inline unsigned choose_seed() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment meanwhile
    if (const char* given = std::getenv("TAPLINE_TEST_SEED")) {
        return static_cast<unsigned>(std::stoul(given));
    }
    return is_long_run() ? std::random_device{}() : 1;
}

}  // namespace tapline::test
