// `rekey plan --in-place` and `rekey write --in-place`.
#pragma once

#include <string>

#include "central/cli/schema/rekey_output.hpp"

namespace tapline::cli {

struct InPlaceOptions {
    rekey::Names tables;
    std::string directory;
    rekey::Names ignored;
    bool allow_locks = false;
};

/// Returns false if a key is refused.
[[nodiscard]] bool add_in_place_plan(
    RekeyOutput& out, pg::Session& session, const InPlaceOptions& options
);

/// Adds a line to a phased plan if the tables are small enough to convert in place.
void recommend_in_place(RekeyOutput& out, pg::Session& session, const rekey::Names& tables);

/// Returns the id of the new revision. Throws "no_tables", "key_refused" and "old_key_in_use", and
/// as rekey::draft_in_place.
[[nodiscard]] std::string write_in_place(
    RekeyOutput& out,
    pg::Session& session,
    const pg::ConnectOptions& server,
    const InPlaceOptions& options
);

}  // namespace tapline::cli
