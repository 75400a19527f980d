// How much is sent at once, and how rarely a failing link is tried. Pure.
#pragma once

#include <chrono>
#include <cstdint>

namespace tapline::sync {

/// The number of rows that the link is expected to carry in one request. It limits rows and not
/// bytes, because a row that exceeds a batch's byte limit is cut.
class BatchSize {
  public:
    BatchSize() noexcept;

    /// From 1 to wire::max_batch_rows.
    [[nodiscard]] std::int64_t rows() const noexcept { return rows_; }

    void acked(std::int64_t sent_rows, std::chrono::milliseconds took) noexcept;
    /// The batch or its answer didn't get through.
    void lost(std::int64_t sent_rows) noexcept;

  private:
    std::int64_t rows_;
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
