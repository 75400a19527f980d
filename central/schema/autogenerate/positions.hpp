// The order of columns, which a catalog for comparison leaves out.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/schema/autogenerate/draft.hpp"

namespace tapline::draft {

/// Of every table of users. Throws as pg::Session.
[[nodiscard]] Positions read_positions(pg::Session& session);

}  // namespace tapline::draft
