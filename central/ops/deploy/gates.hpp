// Whether a step may start, and what must be rehearsed and approved before it. Pure.
#pragma once

#include <span>

#include "central/ops/deploy/request.hpp"

namespace tapline::deploy {

struct Facts {
    bool has_devices = true;
    bool are_taps_updated = false;  ///< the operator has said so, now or in an earlier run
    std::string closed_window{};    ///< when the window opens, unless it is open
    bool is_attended = true;
};

[[nodiscard]] Result stop_before(const Step& step, const Facts& facts);

[[nodiscard]] Result stop_of_change(const change::ApplyResult& result);

/// Why the devices are no further.
[[nodiscard]] Stop stop_of_rollout(const rollout::Overview& overview);

/// What must be rehearsed and approved before a step starts.
struct Review {
    std::vector<std::string> revisions{};  ///< of PostgreSQL
    std::vector<std::string> journals{};
    std::string target{};        ///< that includes `revisions`; empty without any
    bool is_own_change = false;  ///< `revisions` are just this step's, so its change covers all
};

/// Tells the lineages apart, whose ids may be equal.
[[nodiscard]] std::string review_key(StepKind kind, const std::string& id);

/// `rest` begins with the step that is to start, and `reviewed` has keys of review_key().
[[nodiscard]] Review review_before(std::span<const Step> rest, const revision::IdSet& reviewed);

}  // namespace tapline::deploy
