// Changes the settings in a TOML file, and keeps the rest as its author wrote it.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "common/config.hpp"

namespace tapline::setup {

/// Sets "name" or "table.name", or removes it for nullopt. Every comment stays. Pure. Throws
/// Error{usage, "config"} if the text isn't TOML or keeps the key in an inline table.
[[nodiscard]] std::string with_setting(
    const std::string& text, const std::string& key, const std::optional<ConfigValue>& value
);

[[nodiscard]] std::string toml_text(const ConfigValue& value);

/// Atomically replaces the file, or the target of a link, with what `edit` makes of its text. It
/// keeps owner and mode, and other callers wait meanwhile. A missing file counts as empty. Throws
/// Error{refused, "not_writable" | "settings_busy"}, and as replace_file() does.
void edit_config_file(
    const std::filesystem::path& path, const std::function<std::string(const std::string&)>& edit
);

}  // namespace tapline::setup
