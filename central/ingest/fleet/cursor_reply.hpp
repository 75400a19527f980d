// The part of a hello's reply that tells the cursor, holds and quarantine.
#pragma once

#include <cstdint>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/hello.hpp"
#include "central/ingest/fleet/hello_request.hpp"

namespace tapline::fleet {

/// Runs in a transaction.
[[nodiscard]] wire::Outcome<wire::HelloReply> reply_from_cursor(
    pg::Session& session, const wire::Hello& hello, std::int64_t journals_per_s
);

/// The same for each request, in one statement.
[[nodiscard]] std::vector<wire::Outcome<wire::HelloReply>> replies_from_cursors(
    pg::Session& session, const std::vector<const HelloRequest*>& requests
);

}  // namespace tapline::fleet
