// Builds one batch from a journal's rows, within the batch limits.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/journal/pours/values.hpp"

namespace tapline::journal {

/// A cell of a column that somebody added, with which its row would have been too large.
struct LeftOut {
    Seq seq = 0;
    std::string column;
    std::size_t bytes = 0;  ///< on the wire
};

/// Takes rows in ascending order, chains their hashes, names the holes, and stops before a limit.
class BatchBuilder {
  public:
    /// `evidence` is ascending; a row that is added takes its entry along.
    BatchBuilder(
        Seq after,
        const RowHash& previous,
        const BatchLimits& limits,
        std::vector<wire::ChargeEvidence> evidence = {}
    );

    /// False: the batch is full; the row that was refused begins the next one.
    [[nodiscard]] bool add(RawPour&& pour);

    /// nullopt when there was no row. Identity, revision and clock are the caller's to fill in.
    [[nodiscard]] std::optional<wire::Batch> finish();

    /// The chain just before the newest row that was taken.
    [[nodiscard]] const RowHash& hash_before_last() const noexcept { return before_last_; }

    /// The first one.
    [[nodiscard]] const std::optional<LeftOut>& left_out() const noexcept { return left_out_; }

    /// The handler gets each row before added values are left out of it.
    void on_oversized(std::function<void(const RawPour&)> handler) {
        on_oversized_ = std::move(handler);
    }

  private:
    void leave_out_large(RawPour& pour, std::size_t limit);
    void take(RawPour&& pour, std::size_t bytes);

    BatchLimits limits_;
    Seq next_;
    std::size_t bytes_;
    std::vector<wire::ChargeEvidence> evidence_;
    wire::Batch batch_;
    RowHash before_last_{};
    std::optional<LeftOut> left_out_;
    std::function<void(const RawPour&)> on_oversized_;
};

}  // namespace tapline::journal
