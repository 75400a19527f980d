// Adds settings to the text of a TOML file and keeps the rest as its author wrote it. Pure.
#pragma once

#include <string>

namespace tapline::setup {

/// `key` is "name" or "table.name", and `value` is TOML. A key that is set already keeps its value.
/// Throws Error{usage, "config"} if the file has no place for the key, as with an inline table.
[[nodiscard]] std::string with_setting(
    const std::string& text, const std::string& key, const std::string& value
);

[[nodiscard]] std::string toml_string(const std::string& text);

}  // namespace tapline::setup
