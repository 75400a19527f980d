// Turns the phases of a conversion into revision files, and recognises such files. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/revision/compose.hpp"

namespace tapline::rekey {

/// Chains the revisions onto the heads of the lineage. Lint findings that the method implies are
/// allowed with their reason; any other one stays. Throws as revision::compose.
[[nodiscard]] std::vector<revision::SourceFile> files_of(
    std::vector<revision::NewRevision> phases,
    const revision::Lineage& lineage,
    const std::string& date
);

/// Whether it is a phase before the contract whose SQL nobody has edited. Such a phase leaves the
/// old columns alone, so it needs no hold and its downgrade loses none of the bar's data.
[[nodiscard]] bool is_generated_phase(const revision::Revision& revision);

}  // namespace tapline::rekey
