// Monitors the bar before and after a change, as configured in [change.watch].
#pragma once

#include <atomic>
#include <chrono>
#include <optional>

#include "central/ops/change/monitoring/matrix.hpp"
#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/record.hpp"

namespace tapline::change {

class ChangeWatch {
  public:
    /// Measures how it was: since the server started.
    ChangeWatch(const ChangeContext& context, Record& record);

    /// How long settling took before this run, for the member `settling` of the backup's event.
    [[nodiscard]] Json baseline() const;

    /// What the checks compare with, for the member `usual` of the backup's event.
    [[nodiscard]] const Figures& usual() const noexcept { return usual_; }

    /// Compares with what the first run measured, so that the damage of an earlier run still
    /// counts.
    void resume();

    /// What is broken that wasn't before.
    [[nodiscard]] Verdict inspect() const;

    /// Until the time is over, a person has to decide, or stop is set. Up to 200 looks, at least 5
    /// s apart; each that says something new is written down.
    [[nodiscard]] Verdict watch(std::chrono::seconds length, const std::atomic<bool>* stop);

    /// Rests after a page of a batch step, for longer while settling is slower than usual.
    void rest_after(std::chrono::microseconds page, const std::atomic<bool>* stop);

  private:
    [[nodiscard]] Health measure() const;
    [[nodiscard]] Verdict evaluate(Figures now) const;

    pg::ConnectOptions connect_;
    std::string metrics_;
    const Settings& settings_;
    Record& record_;
    Health before_;
    Figures usual_;
    std::optional<Pace> pace_;
    std::chrono::steady_clock::time_point paced_at_;
};

}  // namespace tapline::change
