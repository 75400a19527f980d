// Judges a central.toml before it is written, or after it has changed under a running `serve`.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "central/cli/serve.hpp"
#include "central/cli/support/context.hpp"
#include "common/check.hpp"

namespace tapline::cli {

/// Returns the first error that `serve` or a command would end with if this were the context's
/// file. It doesn't ask the database.
[[nodiscard]] std::optional<Error> find_settings_mistake(
    const Context& context, const std::string& text, const ServeFlags& flags = {}
);

/// Whether a change of this setting takes effect only when `serve` restarts.
[[nodiscard]] bool is_read_by_serve(const std::string& key);

/// The check `settings` of a running `serve`. It compares the files with those that it has started
/// with, and is quick while they are unchanged.
[[nodiscard]] std::function<checks::Check()> watch_settings(
    const Context& context, const ServeFlags& flags
);

}  // namespace tapline::cli
