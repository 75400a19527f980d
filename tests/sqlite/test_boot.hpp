// A boot whose clocks the test sets.
#pragma once

#include <cstdint>
#include <string>

#include "agent/journal/journal.hpp"

namespace tapline::test {

struct TestBoot {
    std::string id;
    bool synchronized = false;
    journal::ClockReading now{1'800'000'000'000, 20'000};

    void pass_ms(std::int64_t ms) {
        now.utc_ms += ms;
        now.mono_ms += ms;
    }

    /// This object must outlive the journal that gets the source.
    [[nodiscard]] journal::ClockSource source() const {
        return {id, [this] { return now; }, [this] { return synchronized; }};
    }
};

/// Notes a boot with the machine's real clock, as a starting agent does.
inline void note_boot(journal::Journal& journal, const std::string& last_digit) {
    auto source = journal::system_clock_source();
    source.boot_id = "7f0d1d5e-0000-4000-8000-00000000000" + last_digit;
    journal.watch_clock(source);
    journal.note_clock();
}

}  // namespace tapline::test
