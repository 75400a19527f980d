// Detects a tap whose pours fail because it sets PRAGMA journal_mode. SQLite refuses to leave WAL
// mode while the agent has the journal open, and that refusal leaves no trace in the file.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/doctor/check.hpp"
#include "agent/doctor/look.hpp"

namespace tapline::doctor {

struct JournalStatus;

/// Returns the first line that sets a mode other than WAL, if this Python source inserts pours.
[[nodiscard]] std::optional<int> find_journal_mode_line(std::string_view source);

/// Reports a journal that was found outside WAL mode, or else such a line in the tap's source,
/// unless the tap has poured since. Test pours don't count.
[[nodiscard]] std::optional<Check> check_journal_mode(
    const Look& look, const JournalStatus& status
);

}  // namespace tapline::doctor
