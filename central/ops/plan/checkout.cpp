#include "central/ops/plan/checkout.hpp"

#include <algorithm>

#include "central/ops/plan/plan_validation.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

bool contains_planned_steps(Plan plan, const std::string& directory) {
    plan.files = directory;
    try {
        return has_planned_steps(plan, planned_files(plan));
    } catch (const Error&) {  // no readable revisions there
        return false;
    }
}

/// Without a step from the directory, no digest could tell the right one from any other.
bool has_step_from_directory(const Plan& plan) {
    return !plan.files.empty() && std::ranges::any_of(plan.steps, [](const PlannedStep& step) {
        return step.lineage == revision::to_string(revision::LineageName::app);
    });
}

}  // namespace

void locate_revisions(Record& record, const std::string& given) {
    if (!given.empty()) {
        record.use_revisions(given);
        return;
    }
    const Plan plan = fold(record).plan.value_or(Plan());
    if (!has_step_from_directory(plan) || contains_planned_steps(plan, plan.files)) {
        return;
    }
    const std::string planned = plan.files + '/';
    for (auto at = planned.find('/'); at != std::string::npos; at = planned.find('/', at + 1)) {
        const std::string candidate = '.' + planned.substr(at);
        if (contains_planned_steps(plan, candidate)) {
            record.use_revisions(candidate);
            return;
        }
    }
}

}  // namespace tapline::change
