#include "agent/endpoint/backend_health.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace tapline::endpoint {

namespace {

constexpr int internal_error = 500;
/// The tap tries each card twice, and one card's failure may be that guest's alone.
constexpr int max_failed_authorisations = 3;

}  // namespace

void BackendHealth::record_answer(Call call, int status, MonoTime now) {
    if (status == internal_error && call == Call::authorise) {
        // A probe can't authorise anybody, so its success doesn't end this failure.
        failed_authorisations_ = std::min(failed_authorisations_ + 1, max_failed_authorisations);
        answered_at_.reset();
    } else if (status >= internal_error) {
        record_failure(fmt::format("it answers with status {}", status));
    } else {
        error_.clear();
        answered_at_ = now;
        failed_authorisations_ = call == Call::authorise ? 0 : failed_authorisations_;
    }
}

void BackendHealth::record_failure(std::string error) {
    error_ = std::move(error);
    answered_at_.reset();
    // The whole backend is down, so a probe can show its recovery.
    failed_authorisations_ = 0;
}

bool BackendHealth::needs_probe(MonoTime now, std::chrono::seconds max_age) const {
    return !answered_at_ || now - *answered_at_ >= max_age;
}

std::string BackendHealth::error() const {
    return failed_authorisations_ < max_failed_authorisations
               ? error_
               : fmt::format(
                     "it answered the last {} authorisations with status 500",
                     max_failed_authorisations
                 );
}

}  // namespace tapline::endpoint
