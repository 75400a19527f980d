#include "central/ops/deploy/gates.hpp"

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::deploy {

TEST_CASE("a step waits for the first fact that it lacks") {
    const Step expansion{StepKind::postgresql, "store"};
    const Step contract{.kind = StepKind::postgresql, .target = "drop", .is_contract = true};
    const Step removal{.kind = StepKind::journals, .target = "drop", .removed = {"pours.glass"}};
    const Step retirement{
        .kind = StepKind::fleet,
        .target = "mark",
        .removed = {"pours.glass"},
        .needs_updated_taps = true};
    const Step after_removal{.kind = StepKind::fleet, .target = "drop", .removed = {"pours.glass"}};
    const Facts worst{.closed_window = "tonight", .is_attended = false};
    const auto [step, facts, reason] = GENERATE_COPY(table<Step, Facts, std::string>({
        {expansion, Facts{.is_attended = false}, ""},
        {expansion, worst, "window"},
        {contract, Facts{}, ""},
        {contract, Facts{.is_attended = false}, "contract"},
        {removal, worst, "tap_program"},
        {removal, Facts{.has_devices = false}, ""},
        {removal, Facts{.are_taps_updated = true, .closed_window = "tonight"}, "window"},
        {retirement, Facts{}, "tap_program"},
        {retirement, Facts{.are_taps_updated = true, .closed_window = "tonight"}, ""},
        {after_removal, worst, ""},
        {Step{StepKind::alembic, "theirs"}, Facts{}, "alembic"},
    }));
    CHECK(stop_before(step, facts).value_or(Stop{}).reason == reason);
}

TEST_CASE("a change that didn't close stops the deployment with its own exit code") {
    using change::ApplyOutcome;
    using Names = std::vector<std::string>;
    const auto [outcome, gates, expected] = GENERATE(table<ApplyOutcome, Names, std::string>({
        {ApplyOutcome::closed, Names{}, ""},
        {ApplyOutcome::split, Names{}, ""},
        {ApplyOutcome::needs_approval, Names{"roles"}, "approval 6"},
        {ApplyOutcome::gate_failed, Names{"window", "fleet"}, "window 6"},
        {ApplyOutcome::gate_failed, Names{"fleet"}, "devices 6"},
        {ApplyOutcome::gate_failed, Names{"window", "drift"}, "gate_failed 3"},
        {ApplyOutcome::rehearsal_failed, Names{}, "rehearsal_failed 1"},
        {ApplyOutcome::run_failed, Names{}, "run_failed 5"},
    }));
    change::ApplyResult result{outcome, {}, {}};
    for (const std::string& name : gates) {
        result.failed_gates.push_back({name, false, "", ""});
    }
    const Result stop = stop_of_change(result);
    CHECK((stop ? fmt::format("{} {}", stop->reason, stop->exit_code) : "") == expected);
}

TEST_CASE("all that isn't reviewed yet is reviewed before the next step") {
    const Step store{StepKind::postgresql, "store", {"store"}};
    const Step add{StepKind::journals, "add", {"add"}};
    const Step wait{StepKind::fleet, "add"};
    const Step drop{StepKind::postgresql, "drop", {"drop"}};
    const Step old{
        .kind = StepKind::postgresql, .target = "old", .revisions = {"old"}, .is_left_over = true};
    using Steps = std::vector<Step>;
    const auto [rest, reviewed, expected] =
        GENERATE_COPY(table<Steps, revision::IdSet, std::string>({
            {Steps{store, add}, revision::IdSet{}, "own store: store + add"},
            {Steps{store, add, wait, drop}, revision::IdSet{}, "whole heads: store drop + add"},
            {Steps{add, wait, drop}, revision::IdSet{}, "whole drop: drop + add"},
            {Steps{add, wait, drop},
             revision::IdSet{"journals add", "postgresql drop"},
             "whole :  + "},
            {Steps{add}, revision::IdSet{"postgresql add"}, "whole :  + add"},
            {Steps{store, drop}, revision::IdSet{"postgresql store"}, "whole drop: drop + "},
            {Steps{store, wait, old}, revision::IdSet{}, "own store: store + "},
            {Steps{old}, revision::IdSet{}, "own old: old + "},
        }));
    const Review review = review_before(rest, reviewed);
    CHECK(
        fmt::format(
            "{} {}: {} + {}",
            review.is_own_change ? "own" : "whole",
            review.target,
            joined(review.revisions, " "),
            joined(review.journals, " ")
        ) == expected
    );
}

}  // namespace tapline::deploy
