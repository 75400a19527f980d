// Catch2 2 has no SKIP. CTest reports a test as skipped when it prints this macro's line.
#pragma once

#include <catch2/catch.hpp>

/// Leaves the case unless it can run. In the suite `pg` a whole file is one test for CTest, so tag
/// such a case [may_skip] there, and it becomes a test of its own.
#define SKIP_UNLESS(condition, reason)       \
    if (!(condition)) {                      \
        WARN("skipped: needs " << (reason)); \
        return;                              \
    }
