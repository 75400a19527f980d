// Rewrites a TOML file with only some of its settings. It is defined in config.cpp, which is the
// only file that compiles toml++.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace tapline {

/// `keep` gets "table.name". Comments are dropped. Throws Error{usage, "config"}.
[[nodiscard]] std::string filtered_config(
    std::string_view text, const std::function<bool(const std::string&)>& keep
);

}  // namespace tapline
