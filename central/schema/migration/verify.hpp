// Runs every revision up, down and up again in a scratch database.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/schema/migration/scope.hpp"

namespace tapline::migration {

struct RoundTrip {
    std::string id;
    std::string lineage;
    bool reversible = true;
    std::vector<catalog::Finding> after_down;   ///< Compared with the schema before the upgrade.
    std::vector<catalog::Finding> after_again;  ///< Compared with the first upgrade's result.
};

/// The final schema of one lineage, compared with the snapshot of its heads.
struct SnapshotComparison {
    std::string lineage;
    int server_major = 0;  ///< The version that made the snapshot; 0 if there is no snapshot.
    /// Objects that differ only in ways that another server or another day could explain.
    std::vector<std::string> not_compared{};

    [[nodiscard]] bool is_complete() const noexcept {
        return server_major != 0 && not_compared.empty();
    }
};

struct Verification {
    bool passed = true;   ///< No round trip left a difference.
    bool undone = false;  ///< A skipped statement would also have changed the schema.
    int server_major = 0;
    std::vector<std::string> only_applied;      ///< Revisions before `from`.
    std::vector<std::string> not_run;           ///< Revisions after a faulty downgrade.
    std::vector<std::string> skipped;           ///< Statements that would affect the whole server.
    std::vector<SnapshotComparison> snapshots;  ///< Empty if `undone` or not `passed`.
    std::vector<catalog::Finding> drift;        ///< Differences from those snapshots.
};

/// Creates the scratch database on the scope's server. `from` is empty or names the first revision
/// to test; the revisions that it needs are only applied. Throws as revision::plan_set.
[[nodiscard]] Verification verify(
    const Scope& scope,
    const revision::LineageSet& set,
    const std::string& from,
    const std::function<void(const RoundTrip&)>& on_revision
);

}  // namespace tapline::migration
