// Whether a device with a certificate of our authority may talk to central.
#pragma once

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/fleet/devices/caller.hpp"

namespace tapline::fleet {

/// Blocks: one short transaction. A certificate that this database doesn't know comes from a time
/// that a backup lacks: it is written down, as valid where its key is known as that controller's,
/// else as pending. Throws Error{pg | unreachable}.
[[nodiscard]] Standing admit(pg::Session& session, const Caller& caller);

/// Looks the certificate up within a transaction, and writes nothing.
[[nodiscard]] pg::Pending queue_standing(pg::Session& session, const Caller& caller);

/// Reads the result of queue_standing().
[[nodiscard]] bool is_enrolled(const pg::Result& standing);

}  // namespace tapline::fleet
