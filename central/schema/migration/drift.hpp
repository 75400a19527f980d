// Compares a database with the revisions that its version tables name.
#pragma once

#include "central/schema/autogenerate/draft.hpp"
#include "central/schema/migration/scope.hpp"

namespace tapline::migration {

struct Drift {
    std::vector<catalog::Finding> findings;
    std::size_t accepted = 0;   ///< The number of accepted differences, which aren't findings.
    bool only_tapline = false;  ///< The bar's own Alembic manages its tables.
    std::vector<draft::Item> repairs;  ///< Set only with `with_repairs`.
    catalog::Owners owners;            ///< Set only without it.
};

/// Changes nothing. Throws the errors of catalog::check_database().
[[nodiscard]] Drift check_drift(const Scope& scope, bool with_repairs);

/// The same without repairs, and without the search for a revision that would explain an error.
[[nodiscard]] Drift check_drift_unattended(const Scope& scope);

}  // namespace tapline::migration
