// Erases a guest from tapline's tables. Amounts and volumes stay, so that kegs and journals still
// balance. The bar's own tables, archives, backups and journals aren't touched.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/reconcile/write_transaction.hpp"

namespace tapline::retention {

struct EraseRequest {
    std::string guest_id;
    std::vector<std::string> cards;  ///< of this guest, if no record links them any more
    reconcile::Justification justification;
    bool dry_run = false;
};

using RowsByTable = std::map<std::string, std::int64_t>;

struct EraseResult {
    std::string name;    ///< empty if the bar's tables don't tell
    RowsByTable rows;    ///< changed or deleted; empty if there was nothing left to erase
    std::string reason;  ///< of the request, without the guest
};

/// Runs in one transaction and is safe to repeat. Throws Error{usage, "unknown_guest"},
/// Error{refused, "pours_waiting"}, and as Justification and WriteTransaction.
EraseResult erase_guest(pg::Session& session, const EraseRequest& request);

}  // namespace tapline::retention
