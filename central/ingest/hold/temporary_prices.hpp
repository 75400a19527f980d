// Keeps the prices that a change set and replaced within one hold from being charged.
#pragma once

#include <cstdint>

#include "central/db/pg/session.hpp"

namespace tapline::hold {

/// Edits tapline.price_history so that each beer that a revision repriced during this hold keeps
/// its earlier price until its last change in the hold. Other beers are left alone, because staff
/// may start and end a happy hour during a long pause. Safe to repeat.
void void_temporary_prices(pg::Session& session, std::int64_t hold_id);

}  // namespace tapline::hold
