// Watches the bar during and after the phases of a key conversion (docs/reference/rekey.md).
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/monitoring/matrix.hpp"
#include "central/ops/change/notices/notice.hpp"
#include "central/ops/plan/change_context.hpp"
#include "common/error.hpp"

namespace tapline::change {

class PhaseWatch final : public RunMonitor {
  public:
    /// Takes the baseline from the conversion's earlier runs, or measures it, and records it.
    PhaseWatch(const ChangeContext& context, Record& record);

    [[nodiscard]] const std::atomic<bool>& halt() const override { return halt_; }

    /// Polls from a thread of its own, because one index build may take hours.
    [[nodiscard]] std::jthread beside_steps() override;
    void record_step(const Json& step) override;
    /// Reads every row.
    void verify() override;
    [[nodiscard]] bool watch(std::chrono::seconds length) override;
    [[nodiscard]] std::optional<Error> objection() const override;
    /// Throws as roll_back_phases().
    void react(std::chrono::seconds patience) override;

  private:
    enum class Moment { beside_steps, after_steps, later, last };

    [[nodiscard]] Verdict observe(Moment moment);
    void inspect(Moment moment);
    void poll_until(Moment moment, const std::function<bool()>& over);

    const ChangeContext& context_;
    Record& record_;
    std::mutex record_mutex_;
    Figures baseline_;
    Meter meter_;
    Verdict verdict_;
    std::set<std::string> reported_;  ///< subjects, since the last hourly notice
    std::string phase_;               ///< at the last look
    std::int64_t polls_ = 0;
    Hourly hourly_;
    std::atomic<bool> halt_ = false;
};

}  // namespace tapline::change
