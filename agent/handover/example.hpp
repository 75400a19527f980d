// Moves a device on from the example program of docs/guides/new-bar.md.
#pragma once

#include <filesystem>
#include <string>

#include "agent/doctor/look.hpp"

namespace tapline::handover {

/// `setup --user` creates it, and the example writes into it.
inline constexpr const char* default_new_journal = "/var/lib/tap/local_journal.db";

/// If `config` names only the example's journal, this stops the example, waits for its last pours,
/// and names `journal` instead. Returns whether it did. Throws Error{refused, "unsent_pours"}.
bool leave_example(
    const doctor::Look& look, const std::filesystem::path& config, const std::string& journal
);

}  // namespace tapline::handover
