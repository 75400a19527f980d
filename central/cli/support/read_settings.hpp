// Reads a central.toml that need not be on the disk yet.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

/// Asks the file for every setting. Throws as read_settings() does.
[[nodiscard]] Settings load_settings(ConfigFile& file);

/// Adds the commands that change the file to the hint.
[[nodiscard]] Error with_settings_advice(const Error& error);

}  // namespace tapline::cli
