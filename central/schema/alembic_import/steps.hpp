// Decides which SQL each step gets, from Alembic's offline output and from what it ran online.
// Pure.
#pragma once

#include "central/schema/alembic_import/convert.hpp"

namespace tapline::alembic {

/// An upgrade that can't be rendered, or that runs more queries online than offline, gets a problem
/// and the recorded statements. `recorded` is empty if nothing ran online.
[[nodiscard]] Imported choose_sql(
    const AlembicRevision& facts, const Rendered& offline, const Rendered& recorded
);

}  // namespace tapline::alembic
