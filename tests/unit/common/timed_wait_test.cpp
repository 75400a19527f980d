// A wait that read the wall clock would last longer if somebody set that clock back meanwhile.
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <catch2/catch.hpp>

namespace tapline::test {

using WallClock = std::chrono::system_clock;

// The linker sends every call of system_clock::now() through counted_now(): see CMakeLists.txt.
WallClock::time_point real_now() asm("__real__ZNSt6chrono3_V212system_clock3nowEv");
WallClock::time_point counted_now() asm("__wrap__ZNSt6chrono3_V212system_clock3nowEv");

namespace {

constexpr std::chrono::milliseconds short_wait{1};

int& wall_clock_reads() {
    thread_local int reads = 0;
    return reads;
}

template <typename Wait>
bool reads_wall_clock(Wait wait) {
    const int before = wall_clock_reads();
    wait();
    return wall_clock_reads() != before;
}

}  // namespace

WallClock::time_point counted_now() {
    ++wall_clock_reads();
    return real_now();
}

TEST_CASE("A condition variable uses the wall clock only for a deadline on that clock") {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable plain;
    std::condition_variable_any stoppable;
    const auto never = [] { return false; };
    const auto wall_deadline = WallClock::now() + short_wait;
    const std::stop_source source;

    CHECK(reads_wall_clock([&] { plain.wait_until(lock, wall_deadline, never); }));
    CHECK_FALSE(reads_wall_clock([&] { plain.wait_for(lock, short_wait, never); }));
    CHECK_FALSE(reads_wall_clock([&] {
        plain.wait_until(lock, std::chrono::steady_clock::now() + short_wait, never);
    }));
    CHECK_FALSE(reads_wall_clock([&] {
        stoppable.wait_for(lock, source.get_token(), short_wait, never);
    }));
}

TEST_CASE("Sleeps and timers don't use the wall clock") {
    CHECK_FALSE(reads_wall_clock([] { std::this_thread::sleep_for(short_wait); }));
    boost::asio::io_context context;
    const auto wait_for_timer = [&context] {
        boost::asio::steady_timer timer(context, short_wait);
        timer.async_wait([](const boost::system::error_code&) {});
        context.run();
    };
    CHECK_FALSE(reads_wall_clock(wait_for_timer));
}

}  // namespace tapline::test
