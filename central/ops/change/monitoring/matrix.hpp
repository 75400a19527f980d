// Decides what a change does about the bar's health. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/ops/change/monitoring/faults.hpp"
#include "central/ops/change/monitoring/health.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

/// By what they measure. The record stores these as a change's baseline.
struct Figures {
    std::map<std::string, double> failing_percent;
    std::map<std::string, double> seconds;
    std::map<std::string, std::int64_t> index_bytes;
    std::vector<Fault> faults;
    bool metrics_unread = false;
};

TAPLINE_JSON_WITH_DEFAULTS(Figures, failing_percent, seconds, index_bytes, faults)

/// Turns counters into figures. Each covers the time since it last had enough events, so that a
/// quiet bar is judged too, and a long calm doesn't hide a bad minute.
class Meter {
  public:
    explicit Meter(const Health& start = {})
        : transactions_(start), requests_(start), settling_(start), statements_(start) {}

    [[nodiscard]] Figures read(const Health& now);

  private:
    Health transactions_;
    Health requests_;
    Health settling_;
    Health statements_;
};

struct Verdict {
    Reaction reaction = Reaction::none;  ///< the strongest of its reasons
    std::vector<std::string> reasons;
    std::vector<std::string> subjects;  ///< the reasons without their numbers

    void add(Reaction wanted, const std::string& subject, const std::string& rest = {});
};

/// `settings` has the limits, and `matrix` the reactions.
[[nodiscard]] Verdict compare(
    const Figures& baseline, const Figures& now, const Settings& settings, const RekeyMatrix& matrix
);

}  // namespace tapline::change
