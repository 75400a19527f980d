// Remembers across restarts that a journal was found outside WAL mode. The agent switches the mode
// back at once, so the journal itself no longer shows it.
#pragma once

#include <optional>
#include <string>

#include "common/pour.hpp"

namespace tapline::sync {

/// Stores the journal's newest seq beside it. A failure is only logged.
void write_wal_marker(const std::string& journal, Seq max_seq);

/// Returns nullopt if there is no readable marker.
[[nodiscard]] std::optional<Seq> read_wal_marker(const std::string& journal);

}  // namespace tapline::sync
