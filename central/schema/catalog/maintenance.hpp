// Recognises differences that come from routine maintenance and don't count as drift. Pure.
#pragma once

#include "central/schema/catalog/catalog.hpp"

namespace tapline::catalog {

/// Takes out of both what differs by upkeep alone:
/// - partitions by range or list that a job has made or dropped, where their parent is as it was;
///   one of another owner or persistence than its parent stays a difference
/// - by which index a table was clustered last
/// - a materialized view that was made empty and has been filled since
/// - an extension's version, which comes with the server's packages
/// - how a default is written that gives the same, as a type that was changed or a dump leaves it
void leave_out_upkeep(Catalog& expected, Catalog& found);

}  // namespace tapline::catalog
