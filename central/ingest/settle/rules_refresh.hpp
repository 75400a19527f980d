// Reads the catalog again before the cached settling rules expire, so that no pour waits for that.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::settle {

/// Call it every 2 s, between transactions. It runs no statement until the rules expire soon, and
/// throws only if the session is lost.
void refresh_rules(pg::Session& session);

}  // namespace tapline::settle
