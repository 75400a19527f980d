#include "tests/sim/virtual_process.hpp"

#include <algorithm>
#include <cstddef>
#include <ctime>
#include <utility>

#include <sys/types.h>

namespace tapline::test {

namespace {

/// Far ahead of the real steady clock, so that a session's watchdog never finds a call overdue.
constexpr std::chrono::years steady_origin{100};

VirtualProcess*& current_process() {
    // NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): libc takes no context
    thread_local VirtualProcess* process = nullptr;
    return process;
}

void fill_with_seeded_bytes(void* bytes, std::size_t count) {
    std::generate_n(static_cast<unsigned char*>(bytes), count, [] {
        return static_cast<unsigned char>(current_process()->random());
    });
}

}  // namespace

VirtualProcess::VirtualProcess(const Clock& clock, std::uint64_t seed)
    : clock_(clock), random_(seed) {
    current_process() = this;
}

VirtualProcess::~VirtualProcess() {
    current_process() = nullptr;
}

std::chrono::nanoseconds VirtualProcess::since_1970() const {
    return clock_.now_utc().time_since_epoch() + slept_;
}

std::chrono::steady_clock::time_point VirtualProcess::steady_now() const {
    return clock_.now_mono() + steady_origin + slept_;
}

RealTime::RealTime() : suspended_(std::exchange(current_process(), nullptr)) {}

RealTime::~RealTime() {
    current_process() = suspended_;
}

// The linker knows each pair of functions by the names in their asm labels.
#define TAPLINE_WRAP(symbol, Result, name, ...)            \
    Result real_##name(__VA_ARGS__) asm("__real_" symbol); \
    Result virtual_##name(__VA_ARGS__) asm("__wrap_" symbol)

TAPLINE_WRAP("_ZNSt6chrono3_V212steady_clock3nowEv", std::chrono::steady_clock::time_point, now, );
TAPLINE_WRAP("clock_gettime", int, clock_gettime, clockid_t clock, timespec* time);
TAPLINE_WRAP("nanosleep", int, nanosleep, const timespec* time, timespec* left);
TAPLINE_WRAP("getrandom", ssize_t, getrandom, void* bytes, std::size_t count, unsigned flags);
TAPLINE_WRAP("RAND_bytes", int, rand_bytes, unsigned char* bytes, int count);
TAPLINE_WRAP("_ZNSt13random_device9_M_getvalEv", unsigned, random_device, void* device);

std::chrono::steady_clock::time_point virtual_now() {
    return current_process() != nullptr ? current_process()->steady_now() : real_now();
}

int virtual_clock_gettime(clockid_t clock, timespec* time) {
    if (current_process() == nullptr || clock != CLOCK_REALTIME) {
        return real_clock_gettime(clock, time);
    }
    const auto now = current_process()->since_1970();
    const auto seconds = std::chrono::floor<std::chrono::seconds>(now);
    time->tv_sec = seconds.count();
    time->tv_nsec = (now - seconds).count();
    return 0;
}

int virtual_nanosleep(const timespec* time, timespec* left) {
    if (current_process() == nullptr) {
        return real_nanosleep(time, left);
    }
    const auto whole_seconds = std::chrono::seconds(time->tv_sec);
    current_process()->sleep(whole_seconds + std::chrono::nanoseconds(time->tv_nsec));
    return 0;
}

ssize_t virtual_getrandom(void* bytes, std::size_t count, unsigned flags) {
    if (current_process() == nullptr) {
        return real_getrandom(bytes, count, flags);
    }
    fill_with_seeded_bytes(bytes, count);
    return static_cast<ssize_t>(count);
}

int virtual_rand_bytes(unsigned char* bytes, int count) {
    if (current_process() == nullptr) {
        return real_rand_bytes(bytes, count);
    }
    fill_with_seeded_bytes(bytes, static_cast<std::size_t>(count));
    return 1;
}

unsigned virtual_random_device(void* device) {
    return current_process() != nullptr ? static_cast<unsigned>(current_process()->random())
                                        : real_random_device(device);
}

}  // namespace tapline::test
