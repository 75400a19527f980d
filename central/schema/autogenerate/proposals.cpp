#include "central/schema/autogenerate/proposals.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace tapline::draft {

OpenSteps::OpenSteps(const Chain& chain, Consent accepted) : accepted_(accepted) {
    for (const StagePlan& stage : chain) {
        for (const Step& step : stage.upgrade.steps) {
            if (!step.problem.empty() || (step.consent > accepted && !step.decision.empty())) {
                upgrade_.emplace(step.object, step.object);
            }
        }
        for (const Step& step : stage.downgrade.steps) {
            if (!step.problem.empty()) {
                downgrade_.emplace(step.object, step.object);
            }
        }
    }
    // What the upgrade doesn't create can't hold up the downgrade.
    std::erase_if(downgrade_, [this](const auto& each) { return upgrade_.contains(each.first); });
    for (std::size_t count = 0; count != upgrade_.size() + downgrade_.size();) {
        count = upgrade_.size() + downgrade_.size();
        for (const StagePlan& stage : chain) {
            spread(upgrade_, stage.upgrade.steps, true);
            spread(upgrade_, stage.downgrade.steps, false);
            spread(downgrade_, stage.downgrade.steps, true);
        }
    }
    downgrade_.insert(upgrade_.begin(), upgrade_.end());
}

void OpenSteps::spread(Causes& causes, const Steps& steps, bool by_order) {
    const auto inherit = [&](const ObjectId& object, const ObjectIds& sources) {
        for (const ObjectId& source : sources) {
            if (const auto cause = causes.find(source); cause != causes.end()) {
                causes.emplace(object, cause->second);
            }
        }
    };
    for (const Step& step : steps) {
        inherit(step.object, step.uses);
        if (by_order) {
            inherit(step.object, step.waits_for);
        }
        if (!step.renamed_to.empty()) {
            inherit(step.renamed_to, {step.object});
        }
    }
}

bool OpenSteps::contains(const ObjectId& object, revision::Direction direction) const {
    return (direction == revision::Direction::upgrade ? upgrade_ : downgrade_).contains(object);
}

std::string OpenSteps::reason(const Step& step, revision::Direction direction) const {
    if (!step.problem.empty()) {
        return step.problem;
    }
    if (step.consent > accepted_ && !step.decision.empty()) {
        return step.decision;
    }
    const Causes& causes = direction == revision::Direction::upgrade ? upgrade_ : downgrade_;
    const auto cause = causes.find(step.object);
    return cause == causes.end()
               ? ""
               : fmt::format("this step belongs to the decision about {}", cause->second);
}

void allow_hazards(Chain& chain) {
    const OpenSteps proposed(chain, Consent::given);
    for (StagePlan& stage : chain) {
        const bool has_stated =
            std::ranges::count(stage.upgrade.steps, Consent::given, &Step::consent) > 0;
        for (Step& step : stage.upgrade.steps) {
            if (proposed.contains(step.object, revision::Direction::upgrade)) {
                step.allowed = {lint::Hazard::breaks_clients, lint::Hazard::data_loss};
            } else if (has_stated && !step.renamed_to.empty()) {
                step.allowed = {lint::Hazard::breaks_clients};
            }
        }
    }
}

}  // namespace tapline::draft
