// Places where a test stops, hangs or slows the process through a TAPLINE_TEST_* variable. Packaged
// programs link test_hook_disabled.cpp, in which these functions do nothing.
#pragma once

namespace tapline {

/// TAPLINE_TEST_STOP_AT="phase:n" (n from 1; without ":n", 1): the n-th arrival at `phase` writes
/// "TAPLINE_TEST_STOP_AT phase n" to stderr and the process kills itself with SIGKILL. The variable
/// is read once per process.
void test_stop_at(const char* phase) noexcept;

/// TAPLINE_TEST_HANG_AT="phase:n": true at the n-th arrival; the caller then waits for ever.
[[nodiscard]] bool test_hangs_at(const char* phase) noexcept;

/// TAPLINE_TEST_SLOW_AT="phase:ms": every arrival blocks the thread for so long, as a bad card
/// does.
void test_slow_at(const char* phase) noexcept;

/// Returns the value of the variable TAPLINE_TEST_<name>, or nullptr.
[[nodiscard]] const char* test_setting(const char* name);

}  // namespace tapline
