// One log of what people did. The page records each request. A command's decision is read from the
// history that its own transaction has written, so it is listed also if an earlier release made it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::access {

struct AuditEntry {
    std::string who;
    std::string address;  ///< empty for a command
    std::string action;   ///< the page's route, if it has one for this
    std::string detail;
    std::string outcome;  ///< "begun", "done", "previewed", or the code of an error
    std::int64_t id = 0;  ///< in a list, its position
    std::string at{};     ///< ISO 8601, in the session's zone
};

/// Returns its id.
std::int64_t record_audit_entry(pg::Session& session, const AuditEntry& entry);
void record_outcome(pg::Session& session, std::int64_t id, const std::string& outcome);

struct AuditFilter {
    std::int64_t skipped = 0;
    std::int64_t limit = 100;
    bool has_previews = false;
};

struct AuditLog {
    std::vector<AuditEntry> entries;  ///< the newest first
    std::vector<std::string> unread;  ///< the tables that this role may not read
};

[[nodiscard]] AuditLog read_audit_log(pg::Session& session, const AuditFilter& filter);

}  // namespace tapline::access
