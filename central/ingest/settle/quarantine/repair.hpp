// A quarantined row as an operator reads it. Pure.
#pragma once

#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "common/pour.hpp"
#include "common/row_hash.hpp"

namespace tapline::settle {

/// The row with the operator's values in place, and with what makes it unreadable but isn't needed
/// for the charge left out. A Rejection: the volume, card or tap is missing, and the operator
/// hasn't named it.
[[nodiscard]] CheckedPour repair(RawPour row, const RowHash& hash, const Override& instead);

}  // namespace tapline::settle
