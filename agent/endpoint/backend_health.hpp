// Decides from the backend's answers whether it can authorise guests. No I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "agent/endpoint/backend_api.hpp"
#include "common/system/clock.hpp"

namespace tapline::endpoint {

class BackendHealth {
  public:
    /// A refusal below 500 shows a working backend, because a probe carries no token.
    void record_answer(Call call, int status, MonoTime now);
    void record_failure(std::string error);

    /// True unless the backend has answered well within `max_age`.
    [[nodiscard]] bool needs_probe(MonoTime now, std::chrono::seconds max_age) const;

    /// Empty if the backend works.
    [[nodiscard]] std::string error() const;

  private:
    std::string error_;
    std::optional<MonoTime> answered_at_;
    int failed_authorisations_ = 0;
};

}  // namespace tapline::endpoint
