// Recognises differences that can arise when the same revisions run on another server. Pure.
#pragma once

#include <vector>

#include "central/schema/catalog/compare.hpp"

namespace tapline::catalog {

/// Whether another major version of PostgreSQL could explain the whole finding.
[[nodiscard]] bool may_depend_on_version(const Finding& finding);

/// Whether other settings could explain any of the findings. The time zone and the date style
/// decide what a date in a revision means, and the search path decides where an object is created.
[[nodiscard]] bool may_depend_on_settings(const std::vector<Finding>& findings);

}  // namespace tapline::catalog
