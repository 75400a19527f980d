#include "common/system/test_hook.hpp"

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include <unistd.h>

namespace tapline {

namespace {

/// The value of a variable of the form "phase" or "phase:number".
struct Trigger {
    std::string_view phase;
    long number;
};

Trigger read_trigger(const char* variable, long default_number) noexcept {
    const char* value = std::getenv(variable);
    if (value == nullptr) {
        return {};
    }
    const std::string_view text(value);
    const auto colon = text.rfind(':');
    const bool has_number = colon != std::string_view::npos;
    return {text.substr(0, colon), has_number ? std::atol(value + colon + 1) : default_number};
}

}  // namespace

void test_stop_at(const char* phase) noexcept {
    static const Trigger trigger = read_trigger("TAPLINE_TEST_STOP_AT", 1);
    static std::atomic<long> arrivals{0};
    if (trigger.phase == phase && ++arrivals == trigger.number) {
        std::fprintf(stderr, "TAPLINE_TEST_STOP_AT %s %ld\n", phase, trigger.number);
        std::fflush(stderr);
        ::kill(::getpid(), SIGKILL);
    }
}

bool test_hangs_at(const char* phase) noexcept {
    static const Trigger trigger = read_trigger("TAPLINE_TEST_HANG_AT", 1);
    static std::atomic<long> arrivals{0};
    return trigger.phase == phase && ++arrivals == trigger.number;
}

void test_slow_at(const char* phase) noexcept {
    static const Trigger trigger = read_trigger("TAPLINE_TEST_SLOW_AT", 0);
    if (trigger.phase == phase) {
        ::usleep(static_cast<useconds_t>(trigger.number * 1'000));
    }
}

const char* test_setting(const char* name) {
    return std::getenv((std::string("TAPLINE_TEST_") + name).c_str());
}

}  // namespace tapline
