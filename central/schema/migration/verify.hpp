// Runs every revision up, down and up again in a scratch database.
#pragma once

#include <functional>

#include "central/schema/migration/scope.hpp"

namespace tapline::migration {

struct RoundTrip {
    std::string id;
    std::string lineage;
    bool reversible = true;
    std::vector<catalog::Finding> after_down;   ///< Compared with the schema before the upgrade.
    std::vector<catalog::Finding> after_again;  ///< Compared with the first upgrade's result.
};

struct Verification {
    bool passed = true;    ///< No round trip left a difference.
    bool complete = true;  ///< False if a faulty downgrade left later revisions untested.
    std::vector<catalog::Finding> drift;  ///< Compared with the snapshots, if all passed.
    bool has_snapshots = false;
};

/// Creates the scratch database on the scope's server.
[[nodiscard]] Verification verify(
    const Scope& scope,
    const revision::LineageSet& set,
    const std::function<void(const RoundTrip&)>& on_revision
);

}  // namespace tapline::migration
