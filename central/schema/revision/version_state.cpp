#include "central/schema/revision/version_state.hpp"

#include <algorithm>

#include "central/schema/revision/lineages/known_heads.hpp"

namespace tapline::revision {

namespace {

/// Against rows that may stand as they are.
VersionState judge_claim(
    const Lineage& lineage, const IdSet& claimed, const std::vector<StateHeads>& equal
) {
    VersionState state = VersionState::wrong;
    for (const StateHeads& heads : equal) {
        const IdSet there = lineage.with_ancestors(heads);
        if (there == claimed) {
            return VersionState::fits;
        }
        if (std::ranges::includes(claimed, there)) {
            state = VersionState::ahead;
        } else if (std::ranges::includes(there, claimed)) {
            state = VersionState::behind;
        }
    }
    return state;
}

}  // namespace

std::string_view to_string(VersionState state) noexcept {
    switch (state) {
        case VersionState::fits:
            return "fits";
        case VersionState::fresh:
            return "fresh";
        case VersionState::missing:
            return "missing";
        case VersionState::empty:
            return "empty";
        case VersionState::several:
            return "several";
        case VersionState::unknown:
            return "unknown";
        case VersionState::ahead:
            return "ahead";
        case VersionState::behind:
            return "behind";
        case VersionState::wrong:
            return "wrong";
    }
    return "wrong";
}

VersionState judge_version(
    const Lineage& lineage,
    bool has_table,
    const std::vector<std::string>& rows,
    const std::vector<StateHeads>& equal
) {
    if (rows.empty()) {
        if (std::ranges::contains(equal, StateHeads{})) {
            return VersionState::fresh;
        }
        return has_table ? VersionState::empty : VersionState::missing;
    }
    if (heads_with_files(lineage, rows) != rows) {
        return rows.size() > 1 ? VersionState::several : VersionState::unknown;
    }
    const IdSet claimed = lineage.with_ancestors(rows);
    if (lineage.heads_of(claimed).size() != rows.size()) {
        return VersionState::several;
    }
    return judge_claim(lineage, claimed, equal);
}

}  // namespace tapline::revision
