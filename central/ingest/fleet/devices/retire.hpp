// Retires a controller. Contracts no longer wait for it, and pours that it still sends are kept.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

/// Its certificates go on working, open codes are cancelled; its late pours go into quarantine as
/// `retired_controller` and are acked. For good: its name can't be enrolled again.
/// Error{usage, "unknown_controller"}; Error{refused, "revoked" | "retired"}.
void retire(
    pg::Session& session,
    const std::string& name,
    const std::string& reason,
    const std::string& who,
    bool dry_run = false
);

/// One journal of a controller whose card was replaced: no contract waits for it any more, unless
/// it says hello again. Its pours are taken as ever. Error{usage, "unknown_journal"}.
void retire_journal(
    pg::Session& session,
    const std::string& name,
    const std::string& journal_id,
    const std::string& reason,
    const std::string& who
);

[[nodiscard]] bool is_journal_id_start(const std::string& text);

/// Completes the start of a journal's id, which lists print. Other text is returned as it is.
/// Throws Error{usage, "unknown_journal"} unless exactly one journal begins so.
[[nodiscard]] std::string complete_journal_id(pg::Session& session, const std::string& text);

}  // namespace tapline::fleet
