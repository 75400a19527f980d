// At which revisions this program settles, for `serve` and for a rehearsal's replay.
#pragma once

#include <string>
#include <vector>

namespace tapline::revision {

/// heads: of the lineage's files. t0009_page has only what the page needs, which asks for it
/// itself.
[[nodiscard]] inline bool suffices_for_settling(
    const std::vector<std::string>& applied, const std::vector<std::string>& heads
) {
    using Ids = std::vector<std::string>;
    return applied == heads || (heads == Ids{"t0009_page"} && applied == Ids{"t0008_rules"});
}

}  // namespace tapline::revision
