// The command `takings`.
#pragma once

#include <string>

#include "central/cli/support/context.hpp"
#include "central/ingest/pours/unsent.hpp"

namespace tapline::cli {

/// One line, which says why the sums of some days may still grow.
[[nodiscard]] std::string unsent_pours_text(const pours::UnsentPours& unsent);

void add_takings_command(Command& app, Context& context);

}  // namespace tapline::cli
