#include "central/ops/plan/checkout.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

enum class CheckoutMatch { unrelated, edited, planned };

CheckoutMatch match_checkout(Plan plan, const std::string& directory) {
    plan.files = directory;
    try {
        const revision::LineageSet set = planned_files(plan);
        if (has_planned_steps(plan, set)) {
            return CheckoutMatch::planned;
        }
        const bool has_a_step = std::ranges::any_of(plan.steps, [&set](const PlannedStep& step) {
            return set.front().lineage.find(step.id) != nullptr;
        });
        return has_a_step ? CheckoutMatch::edited : CheckoutMatch::unrelated;
    } catch (const Error&) {  // no readable revisions there
        return CheckoutMatch::unrelated;
    }
}

/// Without a step from the directory, no digest could tell the right one from any other.
bool has_step_from_directory(const Plan& plan) {
    return std::ranges::any_of(plan.steps, [](const PlannedStep& step) {
        return step.lineage == revision::to_string(revision::LineageName::app);
    });
}

/// Makes the record use the first checkout with the planned steps. Returns the best match.
CheckoutMatch use_matching_checkout(Record& record, const Plan& plan) {
    CheckoutMatch best = match_checkout(plan, plan.files);
    const std::string planned = plan.files + '/';
    for (auto at = planned.find('/'); at != std::string::npos && best != CheckoutMatch::planned;
         at = planned.find('/', at + 1)) {
        const std::string candidate = '.' + planned.substr(at);
        best = std::max(best, match_checkout(plan, candidate));
        if (best == CheckoutMatch::planned) {
            record.use_revisions(candidate);
        }
    }
    return best;
}

}  // namespace

void locate_revisions(Record& record, const std::string& given) {
    if (!given.empty()) {
        record.use_revisions(given);
        return;
    }
    const Plan plan = fold(record).plan.value_or(Plan());
    // Who has edited or removed a planned file doesn't expect its old text to run.
    std::error_code unreadable;
    if (plan.files.empty() ||
        (has_step_from_directory(plan) &&
         use_matching_checkout(record, plan) != CheckoutMatch::unrelated) ||
        std::filesystem::exists(plan.files, unreadable)) {
        return;
    }
    try {
        if (const auto copy = unpack_revisions(record)) {
            record.use_revisions(copy->string());
        }
    } catch (const Error& error) {
        report_lines(
            fmt::format("the record's revision files can't be unpacked: {}\n", error.what())
        );
    }
}

}  // namespace tapline::change
