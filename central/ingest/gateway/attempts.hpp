// Limits wrong enrolment codes per address, in the memory of one instance. This only keeps guesses
// from filling the log; the real limit is per code and is stored in the database.
#pragma once

#include <map>
#include <string>

#include "common/system/clock.hpp"

namespace tapline::gateway {

class Attempts {
  public:
    static constexpr int max_failures = 10;
    static constexpr std::chrono::milliseconds window{60'000};
    static constexpr std::size_t max_addresses = 1'024;

    [[nodiscard]] bool may_try(const std::string& address, MonoTime now) const;
    void failed(const std::string& address, MonoTime now);

  private:
    struct Record {
        int failures = 0;
        MonoTime since;
    };

    std::map<std::string, Record> records_;
};

}  // namespace tapline::gateway
