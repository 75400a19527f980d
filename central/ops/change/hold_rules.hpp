// Decides whether taps are served while each part of a change runs. Pure.
#pragma once

#include <cstddef>
#include <string>

#include "central/ops/plan/plan.hpp"

namespace tapline::change {

enum class HoldNeed {
    none,   ///< taps are served
    hold,   ///< taps keep their pours, until the hold ends or expires
    pause,  ///< a hold that doesn't expire, because settling's tables are half changed
};

struct HoldRules {
    const Plan& plan;
    bool hold_all = false;  ///< the operator wants one hold around everything

    [[nodiscard]] bool has_one_hold() const { return hold_all || plan.outside_hold.empty(); }

    /// `needs_pause` says that a step which writes to settling's tables has begun.
    [[nodiscard]] HoldNeed for_backup(bool from_the_start, bool needs_pause) const {
        const bool pours_may_come =
            from_the_start || (!needs_pause && !has_one_hold() && plan.kept_in_hold.empty());
        return hold_all || !plan.backup_outside_hold || !pours_may_come ? held(needs_pause)
                                                                        : HoldNeed::none;
    }

    [[nodiscard]] HoldNeed for_piece(
        const std::string& step, std::size_t statement, bool needs_pause
    ) const {
        return has_one_hold() || !is_outside_hold(plan, step, statement) ? held(needs_pause)
                                                                         : HoldNeed::none;
    }

    /// The checks read the large tables once more, so they get no hold that the steps didn't need.
    [[nodiscard]] HoldNeed for_checks(bool needs_pause) const {
        return has_one_hold() || needs_pause ? held(needs_pause) : HoldNeed::none;
    }

    [[nodiscard]] static HoldNeed held(bool needs_pause) {
        return needs_pause ? HoldNeed::pause : HoldNeed::hold;
    }
};

}  // namespace tapline::change
