// Packaged programs link this file, so that no environment variable can kill or stall them.
#include "common/system/test_hook.hpp"

namespace tapline {

void test_stop_at(const char* /*phase*/) noexcept {}

bool test_hangs_at(const char* /*phase*/) noexcept {
    return false;
}

void test_slow_at(const char* /*phase*/) noexcept {}

const char* test_setting(const char* /*name*/) {
    return nullptr;
}

}  // namespace tapline
