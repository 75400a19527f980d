// Rewrites a TOML file with only some of its settings. It is defined in config.cpp, which is the
// only file that compiles toml++.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace tapline {

/// Of central.toml, where URLs and commands can hold passwords and tokens.
[[nodiscard]] inline bool is_public_setting(const std::string& key) {
    return !key.ends_with("_url") && !key.ends_with("webhooks") && !key.ends_with("_command") &&
           key != "change.smoke";
}

/// `keep` gets "table.name". Comments are dropped. Throws Error{usage, "config"}.
[[nodiscard]] std::string filtered_config(
    std::string_view text, const std::function<bool(const std::string&)>& keep
);

}  // namespace tapline
