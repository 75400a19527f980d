// Stops a change's step that drops or creates an excluded object, which no backup would hold. A
// rehearsal's copy has none of them, so only the live run can see what a CASCADE takes along.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/exclusions.hpp"

namespace tapline::revision {

/// Throws Error{refused, "excluded_object"} unless `objects` is empty.
void refuse_if_touched(const std::string& step, const std::vector<std::string>& objects);

class ExclusionGuard {
  public:
    /// Use it inside the step's transaction. The session must outlive this object.
    explicit ExclusionGuard(pg::Session& session);

    /// Throws as refuse_if_touched.
    void check(const std::string& step, bool is_live);

  private:
    pg::Session& session_;
    pg::Exclusions before_;
    std::string descriptions_;  ///< a text[], parallel to before_.objects
};

}  // namespace tapline::revision
