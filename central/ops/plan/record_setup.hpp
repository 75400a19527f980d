// Finds or creates the database of the shared records, and decides who may use it. It lies beside
// the bar's database, because a rollback by restore replaces that one.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// "bar" -> "bar_tapline_changes". A long name is shortened and gets a hash.
[[nodiscard]] std::string record_database_name(const std::string& database);

/// `live` is a session of `connect`. Throws Error{refused, "records_not_shared"} if the records
/// don't exist and aren't created, and Error{refused, "records_unavailable"} if they can't be used.
[[nodiscard]] pg::Session open_record_database(
    pg::Session& live, const pg::ConnectOptions& connect, bool create
);

/// Only connects, on the current primary.
[[nodiscard]] pg::Session connect_to_records(
    const pg::ConnectOptions& connect, const std::string& database
);

}  // namespace tapline::change
