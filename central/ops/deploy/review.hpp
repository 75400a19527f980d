// Has the rest of a deployment rehearsed, and in production approved, before a step starts.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

class Reviewer {
  public:
    /// `changes` are those of Deployment::read_changes().
    Reviewer(Deployment& deployment, const std::vector<change::Change>& changes);

    /// `rest` begins with the step. If its own change covers the rest, that change is the review.
    [[nodiscard]] Result review(std::span<const Step> rest);

    /// Rehearses without a record, also in production.
    [[nodiscard]] Result rehearse(std::span<const Step> rest);

    /// Runs the first of these steps as a change.
    [[nodiscard]] Result apply(
        std::span<const Step> rest, const std::function<void()>& on_confirmed
    );

    [[nodiscard]] bool has_passed_lint(const Step& step) const;

  private:
    [[nodiscard]] change::PlanRequest request_for(const std::string& target, const Review& review)
        const;
    [[nodiscard]] bool is_approved_alone(const Step& step) const;
    void add(const change::Change& approved);

    Deployment& deployment_;
    revision::IdSet reviewed_;
    std::vector<std::string> split_changes_;
    std::optional<change::Change> open_;
    bool has_passed_lint_ = false;
};

}  // namespace tapline::deploy
