// Handles a journal that was deleted while a program has it open. Its pours exist nowhere else.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "agent/doctor/look.hpp"

namespace tapline::doctor {

struct RemovedJournal {
    std::int64_t pid = 0;
    std::string save;  ///< the commands that copy it, with its -wal, out of that process
};

/// nullopt: nobody has one of this name open, as far as this user sees. The agent's own doesn't
/// count: it saves what it has by itself.
[[nodiscard]] std::optional<RemovedJournal> find_removed(
    const Look& look, const std::filesystem::path& journal
);

/// Says how to save the pours of a program that still uses an old file.
[[nodiscard]] std::string swapped_advice(const std::optional<RemovedJournal>& removed);

}  // namespace tapline::doctor
