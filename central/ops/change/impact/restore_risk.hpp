// Judges which changes to a schema could make a dump of it unrestorable. Pure.
#pragma once

#include <set>
#include <string>

#include "central/schema/catalog/catalog.hpp"

namespace tapline::change {

struct RestoreRisk {
    /// The change has SQL that a restore must parse again, beyond plain columns, keys and indexes.
    bool has_definitions = false;
    /// Something other than a relation was altered or dropped, and any function may have used it.
    bool alters_code = false;
    std::set<std::string> relations{};  ///< that are new or altered, or whose parts are
};

[[nodiscard]] RestoreRisk assess_restore_risk(
    const catalog::Catalog& before, const catalog::Catalog& after
);

}  // namespace tapline::change
