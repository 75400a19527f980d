// Records a database's version or environment without running any revision.
#pragma once

#include "central/db/access/environment.hpp"
#include "central/schema/migration/scope.hpp"
#include "central/schema/preflight/parity.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::migration {

struct StampOptions {
    std::vector<std::string> targets;
    bool purge = false;
    std::vector<std::string> accept;  ///< Each is "OBJECT=REASON".
};

struct StampResult {
    std::optional<revision::RunReport> report;  ///< Empty if differences blocked the stamp.
    preflight::Parity parity;
};

/// Stamps only if the schema matches the targets. The caller checks the environment.
[[nodiscard]] StampResult stamp(
    const Scope& scope,
    const revision::LineageSet& set,
    revision::Runner& runner,
    const StampOptions& options
);

/// Returns the version rows. Throws Error{refused, "production"} unless that database is empty.
[[nodiscard]] revision::AppliedHeads ensure_version_tables(
    pg::Session& session, const revision::LineageSet& set
);

/// Creates the revision log if the role has no other place to record the environment.
void set_environment(pg::Session& session, access::Environment environment);

}  // namespace tapline::migration
