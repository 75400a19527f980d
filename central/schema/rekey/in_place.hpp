// Converts keys to bigint in one reversible revision of ALTER … TYPE (docs/reference/rekey.md).
#pragma once

#include <string>

#include "central/schema/rekey/in_place_plan.hpp"
#include "central/schema/revision/lineages/destination.hpp"

namespace tapline::rekey {

struct InPlaceConversion {
    draft::Schema live;
    InPlacePlan plan;
    draft::ObjectIds recreated;  ///< Views and other objects that depend on the columns.
};

/// `tables` are names as they were typed. Throws as plan_conversion.
[[nodiscard]] InPlaceConversion read_in_place(pg::Session& session, const Names& tables);

struct InPlaceRevision {
    std::string id;
    revision::SourceFile file;
};

/// Returns the revision after running it up and down in a scratch database on `server`. Unless
/// `allow_locks`, lint blocks its upgrade, so that a change has to measure and limit the locks.
/// Throws Error{refused, "drift" or "key_refused"}, and as draft::Trial.
[[nodiscard]] InPlaceRevision draft_in_place(
    const InPlaceConversion& conversion,
    const revision::Destination& destination,
    const pg::ConnectOptions& server,
    bool allow_locks
);

}  // namespace tapline::rekey
