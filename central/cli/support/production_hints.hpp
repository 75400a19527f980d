// Production refuses `stamp` and `grants`. These hints name the change that does the same there.
#pragma once

#include <string>

#include "central/cli/support/revision_options.hpp"
#include "central/db/pg/session.hpp"
#include "common/error.hpp"

namespace tapline::cli {

/// How a change does what `stamp` was asked to do with these options.
[[nodiscard]] std::string stamp_by_change(
    const revision::LineageSet& set, const RevisionOptions& options
);

/// How to plan a change that runs no revision and so only applies the grants. directory: the
/// command's --dir, or empty.
[[nodiscard]] std::string plan_grants_advice(pg::Session& session, const std::string& directory);

/// Returns another hint if the error's own can't be followed on this database. The code that throws
/// doesn't know the environment: it also runs offline and on copies. Throws no Error.
[[nodiscard]] std::optional<std::string> production_hint(
    const Context& context, const std::string& directory, const Error& error
);

}  // namespace tapline::cli
