#include "central/ops/setup/config_edit.hpp"

#include <vector>

#include <fmt/format.h>

#include "common/config.hpp"

namespace tapline::setup {

namespace {

bool is_valid_with(const std::string& text, const std::string& key) {
    try {
        return ConfigFile::parse(text, "central.toml").has(key);
    } catch (const Error&) {
        return false;
    }
}

}  // namespace

std::string with_setting(
    const std::string& text, const std::string& key, const std::string& value
) {
    const std::string lines = text.empty() || text.ends_with('\n') ? text : text + '\n';
    const std::string full_line = fmt::format("{} = {}\n", key, value);
    // TOML has several ways to write a table, so the parser decides which place is right.
    std::vector<std::string> candidates{text};
    if (const std::size_t dot = key.find('.'); dot != std::string::npos) {
        const std::string table = key.substr(0, dot);
        const std::string line = full_line.substr(dot + 1);
        const std::string header = "[" + table + "]";
        candidates.push_back(fmt::format("{}\n{}\n{}", lines, header, line));
        if (const std::size_t at = ("\n" + lines).find("\n" + header); at != std::string::npos) {
            candidates.push_back(std::string(lines).insert(lines.find('\n', at) + 1, line));
        }
    }
    candidates.push_back(lines + full_line);
    candidates.push_back(full_line + lines);
    for (const std::string& candidate : candidates) {
        if (is_valid_with(candidate, key)) {
            return candidate;
        }
    }
    throw Error(
        ErrorKind::usage,
        "config",
        fmt::format("{} can't be added to the configuration file", key),
        "set it there yourself"
    );
}

std::string toml_string(const std::string& text) {
    std::string quoted = "\"";
    for (const char letter : text) {
        const auto byte = static_cast<unsigned char>(letter);
        if (byte < 0x20 || byte == 0x7F || letter == '"' || letter == '\\') {
            quoted += fmt::format("\\u{:04X}", byte);
        } else {
            quoted += letter;
        }
    }
    return quoted + '"';
}

}  // namespace tapline::setup
