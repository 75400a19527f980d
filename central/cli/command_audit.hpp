// Writes a command's entry in the audit log: before it runs, so that a kill leaves one, and its
// outcome afterwards, together with the file of decisions. It never makes the command fail.
#pragma once

#include <optional>
#include <string>

#include "central/cli/support/context.hpp"
#include "central/db/access/audit_log.hpp"

namespace tapline::cli {

class CommandAudit {
  public:
    /// Does nothing for a dry run, or a command that audit_policy.hpp exempts.
    void begin(const Context& context, const Command& command);
    /// `outcome` is as in AuditEntry.
    void finish(const Context& context, const std::string& outcome);

  private:
    std::optional<access::AuditEntry> entry_;
    bool may_decide_ = false;
};

}  // namespace tapline::cli
