// Reads the state of PostgreSQL and of the centrals. Blocking. Every role may read these views.
#pragma once

#include <set>

#include "central/db/pg/session.hpp"
#include "central/ops/health/server_state.hpp"

namespace tapline::health {

[[nodiscard]] DatabaseServer read_database_server(pg::Session& session);
[[nodiscard]] Replication read_replication(pg::Session& session);
[[nodiscard]] std::vector<std::string> read_disabled_settings(pg::Session& session);
[[nodiscard]] std::vector<OpenTransaction> read_open_transactions(pg::Session& session);
/// The lasting locks on these tables and on tapline's own; with no tables, on any.
[[nodiscard]] std::vector<TableLock> read_table_locks(
    pg::Session& session, const std::set<std::string>& tables
);

/// Those that haven't shut down in order, the 100 that reported last.
[[nodiscard]] std::vector<Central> read_centrals(pg::Session& session);
[[nodiscard]] AlertDelivery read_alert_delivery(pg::Session& session);

}  // namespace tapline::health
