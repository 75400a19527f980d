// The database and the revision files that a command works on.
#pragma once

#include "central/schema/catalog/expectation.hpp"
#include "central/schema/revision/lineages/selection.hpp"

namespace tapline::migration {

struct Scope : revision::LineageSelection {
    pg::ConnectOptions connect;

    /// Returns options that compare this database with the snapshots of these files.
    [[nodiscard]] catalog::CheckOptions check_options() const;
};

/// Loads the selected lineage and the one that it depends on: tapline's revisions depend on the
/// bar's. Doesn't connect if a directory is selected.
[[nodiscard]] revision::LineageSet load_with_dependencies(const Scope& scope);

}  // namespace tapline::migration
