// One log of what people did. Forms and commands record their entries in tapline.page_event. Where
// a command's transaction writes a history, its entries are read from that, so that they are listed
// also if an earlier release has run it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::access {

struct AuditEntry {
    std::string who;
    std::string address;  ///< empty for a command
    std::string action;   ///< the page's route, if it has one for this
    std::string detail;
    std::string outcome;   ///< "begun", "done", "previewed", or the code of an error
    std::int64_t id = 0;   ///< in a list, its position
    std::string at{};      ///< ISO 8601, in the session's zone
    std::string person{};  ///< `who` as the server knows that person
    std::optional<std::int64_t>
        amount_cents{};    ///< what guests were charged; negative for a refund
    std::string result{};  ///< record_command() puts it before the detail
};

/// Adds the entry and sets its id, or stores the outcome and result of one that was added.
void record_command(pg::Session& session, AuditEntry& entry);

/// Returns its id.
std::int64_t record_audit_entry(pg::Session& session, const AuditEntry& entry);
void record_outcome(pg::Session& session, std::int64_t id, const std::string& outcome);

struct AuditFilter {
    std::int64_t skipped = 0;
    std::int64_t limit = 100;
    bool has_previews = false;
};

/// Returns the newest first.
[[nodiscard]] std::vector<AuditEntry> read_audit_log(
    pg::Session& session, const AuditFilter& filter
);

}  // namespace tapline::access
