#include "agent/endpoint/backend_health.hpp"

#include <utility>

#include <fmt/format.h>

namespace tapline::endpoint {

void BackendHealth::record_answer(int status, MonoTime now) {
    if (status >= 500) {
        record_failure(fmt::format("it answers with status {}", status));
    } else {
        error_.clear();
        answered_at_ = now;
    }
}

void BackendHealth::record_failure(std::string error) {
    error_ = std::move(error);
    answered_at_.reset();
}

bool BackendHealth::needs_probe(MonoTime now, std::chrono::seconds max_age) const {
    return !answered_at_ || now - *answered_at_ >= max_age;
}

}  // namespace tapline::endpoint
