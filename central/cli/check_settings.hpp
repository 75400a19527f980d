// Judges a central.toml before it is written.
#pragma once

#include <optional>
#include <string>

#include "central/cli/support/context.hpp"

namespace tapline::cli {

/// Returns the first error that `serve` or a command would end with if this were the context's
/// file. It doesn't ask the database.
[[nodiscard]] std::optional<Error> find_settings_mistake(
    const Context& context, const std::string& text
);

/// Whether a change of this setting takes effect only when `serve` restarts.
[[nodiscard]] bool is_read_by_serve(const std::string& key);

}  // namespace tapline::cli
