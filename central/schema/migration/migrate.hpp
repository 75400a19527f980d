// Upgrades and downgrades with their preflight checks. Warnings and lint findings go to `log`.
#pragma once

#include <iosfwd>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/migration/scope.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::migration {

struct Request {
    revision::Direction direction = revision::Direction::upgrade;
    std::string target;
    bool discard_rows = false;  ///< Lets a downgrade drop tables that hold rows.
};

/// Marks an empty database as dev. Throws Error{refused, "production" | "unstamped" | "lint" |
/// "rows_would_go"} and the errors of revision::Runner.
[[nodiscard]] revision::RunReport migrate(
    const Scope& scope,
    const revision::LineageSet& set,
    const Request& request,
    revision::RunOptions run,
    std::ostream& log
);

/// Runs the same checks, also on production, and returns preflight::dry_run_json().
[[nodiscard]] nlohmann::ordered_json dry_run(
    const Scope& scope,
    const revision::LineageSet& set,
    const Request& request,
    revision::RunOptions run,
    std::ostream& log
);

/// Returns a psql script for the range in `request.target`. Needs no database.
[[nodiscard]] std::string generate_script(
    const revision::LineageSet& set, const Request& request, std::ostream& log
);

}  // namespace tapline::migration
