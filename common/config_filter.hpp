// Rewrites a TOML file with only some of its settings. It is defined in config.cpp, which is the
// only file that compiles toml++.
#pragma once

#include <string>
#include <string_view>

namespace tapline {

/// `keep` gets "table.name". Comments are dropped. Throws Error{usage, "config"}.
[[nodiscard]] std::string filtered_config(std::string_view text, bool (*keep)(const std::string&));

}  // namespace tapline
