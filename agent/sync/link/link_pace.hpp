// How much is sent at once, and how rarely a failing link is tried. Pure.
#pragma once

#include <chrono>
#include <cstdint>

#include "agent/journal/pours/values.hpp"

namespace tapline::sync {

/// Decides how large the next batch may be: as large as central accepts, and as the link is
/// expected to carry in one request. A slow link limits only rows and not bytes, because a row that
/// exceeds a batch's byte limit is cut.
class BatchSize {
  public:
    /// The rows are from 1 to wire::max_batch_rows.
    [[nodiscard]] journal::BatchLimits limits() const noexcept;

    /// Takes the limits from the reply to a hello.
    void set_central_limits(std::int64_t rows, std::int64_t bytes) noexcept;
    void acked(std::int64_t sent_rows, std::chrono::milliseconds took) noexcept;
    /// The batch or its answer didn't get through.
    void lost(std::int64_t sent_rows) noexcept;
    /// Central or a proxy refused the batch as too large. Returns false if none can be smaller.
    [[nodiscard]] bool halve(std::int64_t sent_rows) noexcept;

  private:
    journal::BatchLimits central_;
    journal::BatchLimits accepted_;  ///< below central_ after a refusal, until acks restore it
    std::int64_t link_rows_ = central_.rows;
};

enum class RetryCost {
    low,   ///< nobody answers, which may end at any moment
    high,  ///< each try transfers certificates, or the link is metered
};

/// How long to pause after the link has been failing for `outage`, up to `cap`. The pause is a
/// fraction of the outage, so it never makes a short outage much longer.
[[nodiscard]] std::chrono::milliseconds outage_pause(
    std::chrono::milliseconds outage, RetryCost cost, std::chrono::milliseconds cap
) noexcept;

}  // namespace tapline::sync
