// The settings under which rows are compared with a restored copy and carried into it.
#pragma once

#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Together with a Session's own settings, this makes a value's text exact and the same for every
/// role and database.
inline constexpr std::string_view exact_text_sql =
    "SET LOCAL IntervalStyle = 'postgres'; SET LOCAL extra_float_digits = 1";

/// Puts both open transactions into the zone in which the change converted between `timestamp` and
/// `timestamptz`, so that carrying a row converts it back. That is the database's zone or UTC,
/// whichever makes more of the rows equal that both databases have.
void enter_conversion_zone(pg::Session& failed, pg::Session& copy);

}  // namespace tapline::change
