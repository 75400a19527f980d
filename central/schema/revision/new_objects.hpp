// Assigns new objects to the role that owns the rest of the lineage, whoever ran the step.
// Otherwise other maintainers couldn't alter them, and `check` would report them.
#pragma once

#include <cstdint>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::revision {

/// Lives in the transaction of one step. Does nothing where the role that runs it is the owner,
/// can't act for it, or the owner may not have objects there.
class NewObjects {
  public:
    /// Before the step's SQL. `owner` names the owner; by default it is the role that owns most.
    NewObjects(pg::Session& session, LineageName lineage, const std::string& owner);

    /// After it: gives away what this role has made meanwhile, with the owner's default privileges.
    /// What the SQL itself gave to somebody stays there.
    void transfer_ownership();

  private:
    pg::Session& session_;
    LineageName lineage_;
    std::int64_t owner_ = 0;  ///< its oid; 0: nothing is to do
    std::string before_;      ///< an array of what this role owned
};

}  // namespace tapline::revision
