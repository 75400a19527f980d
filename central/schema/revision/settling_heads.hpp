// At which revisions this program settles, for `serve` and for a rehearsal's replay.
#pragma once

#include <string>
#include <vector>

namespace tapline::revision {

/// heads: of the lineage's files. t0009_page has only what the page needs, which asks for it
/// itself, and t0010_triggers only changes how the same histories are written.
[[nodiscard]] inline bool suffices_for_settling(
    const std::vector<std::string>& applied, const std::vector<std::string>& heads
) {
    using Ids = std::vector<std::string>;
    const bool head_is_optional = heads == Ids{"t0009_page"} || heads == Ids{"t0010_triggers"};
    return applied == heads ||
           (head_is_optional && (applied == Ids{"t0008_rules"} || applied == Ids{"t0009_page"}));
}

}  // namespace tapline::revision
