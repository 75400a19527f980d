// Works out which steps of a draft stay commented out. Pure.
#pragma once

#include <map>
#include <string>

#include "central/schema/autogenerate/stages.hpp"

namespace tapline::draft {

/// A step is open if it has a problem or an unaccepted decision. So are the other steps of its
/// object, and the steps that depend on it. A problem in a downgrade leaves the upgrades alone.
class OpenSteps {
  public:
    OpenSteps(const Chain& chain, Consent accepted);

    [[nodiscard]] bool contains(const ObjectId& object, revision::Direction direction) const;
    /// The text of the step's DECIDE comment, or "" if the step is written out.
    [[nodiscard]] std::string reason(const Step& step, revision::Direction direction) const;

  private:
    /// For each open object, the object whose decision or problem is the cause.
    using Causes = std::map<std::string, std::string>;

    static void spread(Causes& causes, const Steps& steps, bool by_order);

    Consent accepted_;
    Causes upgrade_;
    Causes downgrade_;
};

/// Gives each stated or proposed step the allowances that accepting it implies. A long lock is left
/// to the lock limit, and nobody means to accept a statement or a trigger that fails.
void allow_hazards(Chain& chain);

}  // namespace tapline::draft
