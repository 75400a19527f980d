// JSON to and from text. Use these instead of nlohmann's parse() and dump(), which would compile
// the parser and the serializer again in each unit.
#pragma once

#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

namespace tapline {

// In all of these, Json is nlohmann::json or nlohmann::ordered_json.

/// Throws nlohmann's exceptions if the text isn't JSON.
template <typename Json = nlohmann::json>
[[nodiscard]] Json parse_json(std::string_view text);

/// The result is_discarded() if the text isn't JSON.
template <typename Json = nlohmann::json>
[[nodiscard]] Json try_parse_json(std::string_view text);

/// A byte that isn't UTF-8, as in a file's name, becomes U+FFFD. The text is one line, unless an
/// indent is given.
template <typename Json>
[[nodiscard]] std::string json_text(const Json& json, int indent = -1);

/// The same in one line, with \u escapes for every character that isn't ASCII.
template <typename Json>
[[nodiscard]] std::string ascii_json_text(const Json& json);

/// Throws nlohmann's type_error instead of replacing a byte. Use it where failing is better than
/// a changed text.
template <typename Json>
[[nodiscard]] std::string exact_json_text(const Json& json, int indent = -1);

}  // namespace tapline
