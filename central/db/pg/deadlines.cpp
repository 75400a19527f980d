#include "central/db/pg/deadlines.hpp"

#include <atomic>
#include <cstdlib>

#include "common/system/test_hook.hpp"

namespace tapline::pg {

namespace {

/// Leaves time for an agent's retry at another central within 15 s.
constexpr std::chrono::seconds service_lease{8};
constexpr std::chrono::seconds service_statement_limit{30};

std::atomic<int>& running_services() noexcept {
    static std::atomic<int> count{0};
    return count;
}

std::chrono::milliseconds test_limit_or(const char* name, std::chrono::milliseconds limit) {
    const char* text = test_setting(name);
    return text == nullptr ? limit : std::chrono::milliseconds(std::atoi(text));
}

}  // namespace

Deadlines current_deadlines() {
    Deadlines limits;
    if (running_services() > 0) {
        limits.lease = service_lease;
        limits.heartbeat = false;
        limits.statement = test_limit_or("STATEMENT_LIMIT_MS", service_statement_limit);
    }
    limits.silence = test_limit_or("SILENCE_LIMIT_MS", limits.silence);
    limits.standby = test_limit_or("STANDBY_LIMIT_MS", limits.standby);
    limits.lease = test_limit_or("LEASE_MS", limits.lease);
    return limits;
}

ServiceDeadlines::ServiceDeadlines() noexcept {
    ++running_services();
}

ServiceDeadlines::~ServiceDeadlines() {
    --running_services();
}

}  // namespace tapline::pg
