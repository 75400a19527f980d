// Takes phases of a conversion back, also one that is half done.
#pragma once

#include <cstdint>
#include <string>

#include "central/schema/rekey/status.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::rekey {

/// The revision that is left after so many phases are taken back; a half-done one counts. It is
/// never below the first revision, whose maps keep the uuids that programs made. Pure.
[[nodiscard]] std::string step_before(const Position& position, std::size_t phases);

/// Downgrades the lineage app to the target. After a kill, the same call goes on. Throws as Runner,
/// and Error{refused, "edited_phase"} if a half-done revision isn't as it was generated.
void roll_back_phases(
    const revision::LineageSet& set, const revision::RunOptions& options, const std::string& target
);

/// How many uuids in the maps were chosen by programs. They are lost with the first revision.
[[nodiscard]] std::int64_t chosen_keys(pg::Session& session, const Conversion& conversion);

}  // namespace tapline::rekey
