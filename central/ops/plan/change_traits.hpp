// How a key conversion differs from a plain change, where the difference is only a value.
// change/kinds has the behaviour that differs.
#pragma once

#include "central/ops/plan/plan.hpp"

namespace tapline::change {

struct ChangeTraits {
    /// Settling is right after each statement, and the steps leave the old columns alone. They
    /// need neither a hold nor a pause.
    bool is_online = false;
    /// The review summarises the steps instead of showing their SQL.
    bool is_generated = false;
    bool can_downgrade_half_done_step = false;
    int reminder_lead_hours = 24;
    /// For a step whose rollback is half done: the advice of the gate, and that of `change status`
    /// with {} for the change's id.
    const char* half_done_advice = "finish the rollback with `change recover`, then plan again";
    const char* half_done_status = "`change recover {}` finishes the rollback";
};

[[nodiscard]] inline ChangeTraits traits_of(const Plan& plan) {
    constexpr ChangeTraits key_conversion{
        .is_online = true,
        .is_generated = true,
        .can_downgrade_half_done_step = true,
        .reminder_lead_hours = 7 * 24,
        .half_done_advice = "finish that phase with `change recover --phases current` first",
        .half_done_status =
            "`change recover {} --phases current` finishes the rollback of this phase"};
    return plan.conversion.empty() ? ChangeTraits() : key_conversion;
}

}  // namespace tapline::change
