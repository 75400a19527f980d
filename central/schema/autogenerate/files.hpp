// Writes a chain of stages as the text of revision files. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "central/schema/autogenerate/proposals.hpp"
#include "common/revision/compose.hpp"

namespace tapline::draft {

struct DraftFile {
    revision::NewRevision revision;
    revision::SourceFile file;
    revision::Revision read;  ///< The file, parsed.
    /// For each line at which a step's SQL begins, the step's index in its section.
    std::map<int, std::size_t> lines;
};

enum class FileForm {
    trial,  ///< Only the SQL that can run, without `allow` lines.
    final,
};

/// `first` has the headers of the first file, and `ids` has an id for each stage. Throws as
/// revision::compose.
[[nodiscard]] std::vector<DraftFile> compose_files(
    const Chain& chain,
    const OpenSteps& open,
    FileForm form,
    const revision::NewRevision& first,
    const std::vector<std::string>& ids
);

}  // namespace tapline::draft
