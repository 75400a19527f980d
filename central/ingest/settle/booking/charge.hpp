// The writing half of settling: pours, receipts, kegs, guests.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Writes every row whose decision is a Charge. One whose id somebody else has put into `pours`
/// meanwhile, or that stands twice among the rows, becomes a Duplicate or a conflict instead.
/// The last writes may stay in the session's queue (pg/pipeline.hpp).
void charge_rows(pg::Session& session, const bar::Rules& rules, std::vector<SettleRow>& rows);

/// Inserts the pours of rows with a Charge ahead of charge_rows(), which does the rest. Returns
/// false if one was left out; roll back then.
[[nodiscard]] bool book_rows(
    pg::Session& session, const bar::Rules& rules, std::vector<SettleRow*> rows
);

/// What a stored pour took from its guest and its keg. The members are the columns of the section
/// `correct booking`, in order.
struct Sale {
    std::string guest_id;
    std::string keg_id;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
};

struct Draw {
    std::int64_t volume_ml = 0;
    std::int64_t last_us = 0;  ///< the last pour from this keg
};

/// By keg_id. One that is empty then is marked so, and its tap. Throws Error{pg, "swallowed"} when
/// something of the bar keeps a keg from changing.
void draw_kegs(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, Draw>& draws
);

/// Sends the till a stored pour as a negative sale (`sign` -1) before its correction, and as a new
/// sale (1) after it.
void tell_amendment(
    pg::Session& session, const bar::Rules& rules, const std::string& pour_id, int sign
);

/// Cents to take, by guest_id. Throws as draw_kegs.
void charge_guests(
    pg::Session& session, const bar::Rules& rules, const std::map<std::string, std::int64_t>& cents
);

/// Throws Error{refused, "not_charging"} if the rules only record pours.
void require_charging(const bar::Rules& rules);

}  // namespace tapline::settle
