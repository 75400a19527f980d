#include "central/ops/deploy/gates.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/health/problems.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

Result stop_before(const Step& step, const Facts& facts) {
    if (step.kind == StepKind::alembic) {
        return Stop{
            "alembic",
            fmt::format(
                "Run `alembic upgrade {0}` now, and no later revision. If Alembic lacks it, create "
                "it with `alembic revision --rev-id {0}`. If Alembic is past it, "
                "add --assume-applied {0}.",
                step.target
            )};
    }
    const bool removes =
        !step.removed.empty() && (step.kind == StepKind::journals || step.needs_updated_taps);
    if (removes && facts.has_devices && !facts.are_taps_updated) {
        return Stop{
            "tap_program",
            fmt::format(
                "This drops or renames {}, and {}. Update the program on every tap, also on those "
                "that are offline, and add --taps-updated.",
                printable(joined(step.removed), 1'000),
                step.needs_updated_taps ? "no tap's program may write that any more"
                                        : "a tap whose program uses that would stop pouring"
            )};
    }
    if (step.kind != StepKind::fleet && !facts.closed_window.empty()) {
        return Stop{"window", "The next step runs only from " + facts.closed_window + " on."};
    }
    if (step.is_contract && !facts.is_attended) {
        return Stop{
            "contract", "A contract never starts unattended. Use a terminal, or add --contract."};
    }
    return std::nullopt;
}

Result stop_of_change(const change::ApplyResult& result) {
    const std::string& id = result.change.id;
    switch (result.outcome) {
        case change::ApplyOutcome::closed:
        case change::ApplyOutcome::split:
            return std::nullopt;
        case change::ApplyOutcome::needs_approval:
            return Stop{"approval", id + " needs the approvals above."};
        case change::ApplyOutcome::rehearsal_failed:
            return Stop{"rehearsal_failed", "The rehearsal of " + id + " failed.", 1};
        case change::ApplyOutcome::run_failed:
            return Stop{"run_failed", id + " failed.", exit_code(ErrorKind::data)};
        case change::ApplyOutcome::gate_failed:
            break;
    }
    const auto only_waits = [](const change::Gate& gate) {
        return gate.name == "window" || gate.name == "fleet";
    };
    if (!std::ranges::all_of(result.failed_gates, only_waits)) {
        return Stop{
            "gate_failed", id + " didn't pass the checks above.", exit_code(ErrorKind::refused)};
    }
    return result.failed_gates.front().name == "window"
               ? Stop{"window", id + " runs only in its window."}
               : Stop{"devices", id + " must wait for the devices above."};
}

Stop stop_of_rollout(const rollout::Overview& overview) {
    if (overview.has(rollout::Reason::failed)) {
        return {"device_failed", "A device couldn't migrate, so no other one will.", 1};
    }
    if (overview.pause) {
        return {"paused", "The rollout is paused."};
    }
    std::vector<health::Problem> stuck;
    health::add_stuck_devices(overview, stuck);
    if (!stuck.empty()) {
        const std::string advice = " `tapline-central status` says what to do.";
        return {"devices", health::summary_of(stuck.front()) + advice};
    }
    if (overview.has(rollout::Reason::bar_open)) {
        return {
            "closing_time",
            "The devices above migrate when their bar has closed, unless you lift that with "
            "`rollout start`."};
    }
    return {
        "devices",
        "The devices above haven't migrated yet. They keep their pours, and `tapline-central "
        "status` says if those don't settle. Use `tapline-central devices retire` only for a "
        "device that is gone for good."};
}

std::string review_key(StepKind kind, const std::string& id) {
    return to_string(kind) + (' ' + id);
}

Review review_before(std::span<const Step> rest, const revision::IdSet& reviewed) {
    Review review;
    std::vector<const Step*> changes;
    // A contract that has waited for months has its own review, and mustn't fail another's.
    for (const Step& step : rest) {
        const bool is_next = &step == &rest.front();
        const bool is_new = std::ranges::any_of(step.revisions, [&](const std::string& id) {
            return !reviewed.contains(review_key(step.kind, id));
        });
        if (step.kind == StepKind::journals && is_new) {
            review.journals.insert(
                review.journals.end(), step.revisions.begin(), step.revisions.end()
            );
        } else if (is_new && (is_next || !step.is_left_over)) {
            review.revisions.insert(
                review.revisions.end(), step.revisions.begin(), step.revisions.end()
            );
            changes.push_back(&step);
        }
    }
    if (!changes.empty()) {
        review.target = changes.size() == 1 ? changes.front()->target : "heads";
    }
    review.is_own_change =
        rest.front().kind == StepKind::postgresql &&
        (changes.empty() || (changes.size() == 1 && changes.front() == &rest.front()));
    return review;
}

}  // namespace tapline::deploy
