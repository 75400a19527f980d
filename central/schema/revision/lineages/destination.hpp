// Adds new revision files to a directory.
#pragma once

#include "central/schema/revision/lineages/selection.hpp"
#include "common/revision/file.hpp"

namespace tapline::revision {

struct Destination {
    LineageName name = LineageName::app;
    Lineage lineage;
    std::filesystem::path root;       ///< The directory that --dir names.
    std::filesystem::path directory;  ///< The directory of this lineage's files.
    LineageSet dependencies;          ///< The lineages that this one may depend on.
    IdSet dependency_ids;
};

/// Selects the lineage app by default, or journal if the directory has no other.
/// Throws as lineage_directory() and load_lineages() do.
[[nodiscard]] Destination find_destination(const LineageSelection& selection);

/// Returns 12 hex digits that no revision has.
[[nodiscard]] std::string random_revision_id(const Lineage& lineage);

/// Writes nothing if the lineage couldn't be loaded with these files, and removes those that it
/// wrote if one fails.
void write_revisions(const Destination& destination, const std::vector<SourceFile>& files);

}  // namespace tapline::revision
