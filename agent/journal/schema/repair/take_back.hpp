// Restores the table `pours` after the tap's program has migrated it
// (docs/reference/tap-migrations.md).
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>

#include "agent/journal/schema/schema.hpp"

namespace tapline::journal {

struct TakeBackOptions {
    /// How long the schema must stay unchanged first. It is ten times as long while another table
    /// has pours that may still be copied.
    std::chrono::milliseconds quiet{500};
    bool mark_held = true;  ///< false for tap_gate = "ack"
    std::function<bool()> cancelled{};
    StepLimits steps{};
};

/// Rebuilds the table in short transactions while the tap pours, and records the drift. It takes
/// the journal's lock, so the Journal must be closed. Returns false if the file isn't an adopted
/// journal with an altered table.
///
/// Throws storage_busy if it should be called again soon ("tap_migrating" and others), and
/// storage_corrupt/"damaged" if the file needs a salvage instead.
bool take_back(const std::filesystem::path& file, const TakeBackOptions& options = {});

}  // namespace tapline::journal
