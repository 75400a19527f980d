// Decides which of the timer's runs make a whole report. Most only check that a guest can be
// served. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "agent/doctor/check.hpp"

namespace tapline::cli {

class ReportTrigger {
  public:
    enum class Decision {
        skip,
        routine,  ///< the other checks are due
        news,     ///< central doesn't know the outcome of the `serving` checks yet
    };

    /// Takes the text of save(). Any other text means that nothing was reported since the boot.
    explicit ReportTrigger(const std::string& saved);
    [[nodiscard]] std::string save() const;

    /// A new fault counts only if the next run sees it too, because a restart ends by itself.
    [[nodiscard]] Decision decide(const doctor::Report& serving, std::chrono::seconds uptime);

    void note_stored() { tries_left_ = 0; }

  private:
    using Faults = std::set<std::string>;

    Faults suspected_;
    std::optional<Faults> reported_;
    std::int64_t reported_at_s_ = 0;
    int tries_left_ = 0;
};

}  // namespace tapline::cli
