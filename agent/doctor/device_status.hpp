// The list of this device's problems, which `status` prints and `report` sends. It joins what the
// journals and their agents show with the doctor's quick checks.
#pragma once

#include <string>
#include <vector>

#include "agent/doctor/doctor.hpp"
#include "agent/doctor/journal_status.hpp"

namespace tapline::doctor {

/// Appends the doctor's quick checks to the `checks` of inspect_journal(). It doesn't contact
/// central.
[[nodiscard]] Report add_quick_checks(
    const Scope& scope, service::Settings settings, Report checks
);

struct JournalSummary {
    std::string trouble;     ///< what is wrong beyond the journal's state
    std::string what_to_do;  ///< the first step; empty if nothing is urgent
    Report urgent;
    Report warnings;
};

/// Picks those of the problems that concern this journal or the whole machine.
[[nodiscard]] JournalSummary summarize(const JournalStatus& status, const Report& problems);

}  // namespace tapline::doctor
