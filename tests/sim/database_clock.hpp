// Virtual time inside PostgreSQL. Histories, visits and receipts are stamped by the database, so
// its clock must be the simulation's.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "common/system/clock.hpp"

namespace tapline::test {

/// Returns the name of a template database at head in which now(), statement_timestamp() and
/// clock_timestamp() give the time that was last set. That is at first long before any simulation.
[[nodiscard]] const std::string& template_with_virtual_time();

/// Takes effect at once in every session of that database, also inside open transactions.
void set_database_time(pg::Session& session, UtcTime time);

/// Begins a transaction that stays open while time passes. Its now() stands still, as usual.
void begin_long_transaction(pg::Session& session);

}  // namespace tapline::test
