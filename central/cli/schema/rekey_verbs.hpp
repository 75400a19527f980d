// The `rekey` verbs, which convert integer keys while the bar is open (docs/rekey.md).
#pragma once

#include "central/cli/support/context.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void add_rekey_verbs(Verb& app, Context& context);

/// Throws as ConfigFile, and Error{usage, "config"} for a word that is no reaction.
[[nodiscard]] change::RekeyMatrix read_rekey_matrix(ConfigFile& file);

}  // namespace tapline::cli
