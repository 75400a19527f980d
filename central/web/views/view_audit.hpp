// The audit log. Pure.
#pragma once

#include "central/ingest/pours/settled_pour.hpp"
#include "central/web/views/labels.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

/// The id or name with which an entry's detail begins; empty if it has none.
[[nodiscard]] std::string audit_subject(const AuditEntry& entry);

/// The entry as one sentence with its remark, and its result unless it was done.
[[nodiscard]] std::string audit_line(const View& view, const AuditEntry& entry);

/// `refunds` has what was refunded, by the id of its entry.
[[nodiscard]] Page record_page(
    const View& view,
    const std::vector<AuditEntry>& entries,
    const std::map<std::int64_t, pours::ChargeValues>& refunds,
    const Labels& labels
);

}  // namespace tapline::page
