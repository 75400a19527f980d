// Finds the revision files of a change in another checkout than the one where it was planned.
#pragma once

#include <string>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/record.hpp"

namespace tapline::change {

/// Makes the record use the directory `given`. If that is empty and the planned directory lacks the
/// planned steps, looks for them under the working directory: for /a/b/c in a/b/c, b/c, c and the
/// working directory itself. If there is no checkout and the planned directory is missing, uses the
/// record's own copy. Finding nothing is no error, because a restore needs no files.
void locate_revisions(Record& record, const std::string& given);

}  // namespace tapline::change
