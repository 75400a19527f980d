// The views that the contract of a conversion to bigint drops and creates again.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/rekey/conversion.hpp"

namespace tapline::rekey {

/// PL/pgSQL statements for both sides of other work in one transaction.
struct Bracket {
    std::string before;
    std::string after;
};

/// Gives recreated views or sequences the owner and grants that they had. These are read when the
/// revision runs, because roles differ between the databases that share the file.
[[nodiscard]] Bracket keep_rights(const Names& relations);

/// A SELECT with a sentence for each object that prevents the recreation of a view.
[[nodiscard]] std::string view_blockers_sql(const Conversion& conversion);

struct RecreatedViews {
    Names names;
    std::string drop;
    std::string create;  ///< without owners and grants
};

/// Covers the plain views on old columns, and the views on those. Materialized views are left out,
/// because filling them would keep the tables locked. The session must have no open transaction.
/// Throws Error{refused, "view_not_recreated"}.
[[nodiscard]] RecreatedViews recreate_views(pg::Session& session, const Conversion& conversion);

}  // namespace tapline::rekey
