// Decides how far a journal may be upgraded or downgraded. Pure.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "common/revision/lineage.hpp"
#include "common/revision/plan.hpp"

namespace tapline::journal {

// What central last said of itself, beside the journal in `<realpath>.tapline.central`: the verbs
// of a technician without a network go by it.

struct CentralWord {
    std::string revision;        ///< of central's lineage `tapline`; empty: it never said
    std::string minimum;         ///< journal revision below which it settles nothing; empty: none
    std::string user_minimum{};  ///< the same for user revisions
    std::vector<std::string> app_revisions{};  ///< applied at central; at least the heads
    bool operator==(const CentralWord&) const = default;
};

/// Empty when there is no such file, or none that can be read.
[[nodiscard]] CentralWord read_central_word(const std::filesystem::path& real_journal);

/// Writes only what is new. A disk that can't take it is logged and costs nothing but the memory.
void remember_central(const std::filesystem::path& real_journal, const CentralWord& word);

/// Whether a central that reports `reported` has `required`. Ids of its lineage begin with t and a
/// number that counts up (t0006_compat); others satisfy only themselves. Empty: nothing is
/// required.
[[nodiscard]] bool central_has(std::string_view required, std::string_view reported) noexcept;

/// The highest revision from `current` on whose `Requires Central`, and that of every one on the
/// way, central reports; `current` itself when there is none, or when the lineage doesn't know it.
[[nodiscard]] std::string highest_for(
    const revision::Lineage& lineage, const std::string& current, std::string_view central
);

/// Throws Error{refused, "central_not_ready"} for a step that central has to be ready for first.
void refuse_early(
    const revision::Lineage& lineage, const revision::Plan& plan, const CentralWord& word
);

/// Throws Error{refused, "below_minimum"} when the plan ends below what a contract at central has
/// fixed: it would not settle a pour written there.
void refuse_below_minimum(
    const revision::Lineage& lineage, const revision::Plan& plan, const CentralWord& word
);

}  // namespace tapline::journal
