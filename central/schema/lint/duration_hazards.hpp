// The hazards of a section that do no harm if it runs quickly.
#pragma once

#include <set>

#include "central/schema/lint/hazard.hpp"
#include "common/revision/revision.hpp"

namespace tapline::lint {

class DurationHazards {
  public:
    /// A section that commits in pieces has none, because a cancellation would leave it half done.
    explicit DurationHazards(const revision::Section& section);

    [[nodiscard]] bool contains(Hazard hazard, int line) const;

  private:
    bool is_one_transaction_;
    std::set<int> overwriting_lines_;
};

}  // namespace tapline::lint
