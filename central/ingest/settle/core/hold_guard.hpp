// Keeps people's actions out of the database during a hold, whether a command or the page asks.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "common/error.hpp"

namespace tapline::settle {

/// `row` says whether the hold's lock could be shared, and has the reason of an open hold.
inline void refuse_during_hold(const pg::Row& row) {
    const auto reason = row.optional_text(1);
    if (reason || !row.boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "hold",
            "central is on hold: " + std::string(reason.value_or("it is being changed")),
            "try again when the hold is over"
        );
    }
}

/// Gives the open transaction the locks, limits and durability of settling. Throws Error{refused,
/// "hold"}.
inline void begin_writing(pg::Session& session, const char* lock_timeout = "10s") {
    refuse_during_hold(session.exec(sql::begin, lock_timeout)[0]);
}

}  // namespace tapline::settle
