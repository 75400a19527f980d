// Recognises differences that come from routine maintenance and don't count as drift. Pure.
#pragma once

#include "central/schema/catalog/catalog.hpp"

namespace tapline::catalog {

/// Removes the differences that only maintenance causes from both catalogs:
/// - partitions by range or list that a job has made or dropped, where their parent is as it was;
///   one of another owner or persistence than its parent stays a difference
/// - by which index a table was clustered last
/// - a materialized view that was made empty and has been filled since
/// - an extension's version, which comes with the server's packages
/// - how a default is written that gives the same, as a type that was changed or a dump leaves it
void ignore_maintenance(Catalog& expected, Catalog& found);

}  // namespace tapline::catalog
