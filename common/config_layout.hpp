// Tells where the settings of a TOML file stand in its text. It is defined in config.cpp, which is
// the only file that compiles toml++.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/config.hpp"

namespace tapline {

inline constexpr std::string_view toml_byte_order_mark = "\xEF\xBB\xBF";

struct WrittenSetting {
    std::string key;                   ///< "table.name", however the file spells it
    std::optional<ConfigValue> value;  ///< nullopt: no setting takes what is written there
    std::size_t begin = 0;             ///< the offset of the value's first byte
    std::size_t end = 0;
    bool has_own_line = true;             ///< false in an inline table, and for `[[key]]`
    std::vector<std::string> comments{};  ///< those between a list's brackets
};

/// In the order of the text. A line such as `zone = Europe/Berlin` counts as a setting without a
/// value, so that it can be corrected. Throws Error{usage, "config"} for other wrong syntax.
[[nodiscard]] std::vector<WrittenSetting> written_settings(
    const std::string& text, const std::string& name
);

/// Reads true, yes and on, and their opposites, in any case.
[[nodiscard]] std::optional<bool> parse_boolean(std::string_view word);

}  // namespace tapline
