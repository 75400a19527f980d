// The one gate between central and its own schema. Code behind it may rely on every table of the
// newest revision, and on the privileges that `grants` gives for them.
#pragma once

#include <optional>
#include <string_view>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::access {

/// The newest revision of the lineage tapline. A unit test compares it with the revision files.
inline constexpr std::string_view own_head = "t0027_decisions";

/// Whether tapline is installed, and has revisions that this database lacks.
[[nodiscard]] bool is_behind_head(pg::Session& session);

/// Returns why this session's role can't work on this database, with the command that mends it:
/// Error{refused, "behind_head" | "missing_grants" | "unknown_revision"}. The next release's
/// schema passes. Any role may call it, also on a standby.
[[nodiscard]] std::optional<Error> find_schema_obstacle(pg::Session& session);

/// Throws the gate's refusal only if tapline isn't installed at all.
void require_installed(pg::Session& session);

/// Throws what find_schema_obstacle() returns.
void require_current_schema(pg::Session& session);

}  // namespace tapline::access
