// Decides from the backend's answers whether it is up. No I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "common/system/clock.hpp"

namespace tapline::endpoint {

class BackendHealth {
  public:
    /// A refusal below 500 shows a working backend, because a probe carries no token.
    void record_answer(int status, MonoTime now);
    void record_failure(std::string error);

    /// True unless the backend has answered well within `max_age`.
    [[nodiscard]] bool needs_probe(MonoTime now, std::chrono::seconds max_age) const;

    /// Empty if the backend works.
    [[nodiscard]] const std::string& error() const { return error_; }

  private:
    std::string error_;
    std::optional<MonoTime> answered_at_;
};

}  // namespace tapline::endpoint
