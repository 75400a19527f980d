// A version table may name revisions for which there is no file here. Pure.
#pragma once

#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::revision {

[[nodiscard]] inline std::vector<std::string> heads_with_files(
    const Lineage& lineage, std::vector<std::string> heads
) {
    std::erase_if(heads, [&](const std::string& id) { return lineage.find(id) == nullptr; });
    return heads;
}

/// Those heads and their ancestors.
[[nodiscard]] inline IdSet applied_with_files(
    const Lineage& lineage, const std::vector<std::string>& heads
) {
    return lineage.with_ancestors(heads_with_files(lineage, heads));
}

/// Returns the heads of all lineages in one list.
[[nodiscard]] inline std::vector<std::string> all_ids(const AppliedHeads& heads) {
    std::vector<std::string> ids;
    for (const std::vector<std::string>& part : heads) {
        ids.insert(ids.end(), part.begin(), part.end());
    }
    return ids;
}

}  // namespace tapline::revision
