// Tells a pour that the bar's tables refuse from tables that refuse every pour.
#pragma once

#include "central/ingest/settle/core/settle_row.hpp"
#include "common/error.hpp"

namespace tapline::settle {

/// Repeats recent pours under a new id, and rolls them back. Throws
/// Error{refused, "every_pour_fails"} if at least two other cards get the error of `row`, and none
/// is charged. The Pis then keep their pours.
void refuse_outage(pg::Session& session, const SettleRow& row, const Error& error);

}  // namespace tapline::settle
