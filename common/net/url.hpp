// The parts of a URL, and percent-encoding. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace tapline {

/// The parts as they are written: nothing is decoded or checked.
struct UrlParts {
    std::string authority;  ///< with user, password and port
    std::string server;     ///< what follows the authority's last @
    std::string host;       ///< without brackets, if both are there
    std::optional<std::string> port;
    std::string rest;  ///< from the first /, ? or # after the authority
};

/// Splits any text. Without "//" it begins with the authority.
[[nodiscard]] UrlParts split_url(const std::string& url);

/// Encodes all but letters, digits and `marks`, which must not contain %.
[[nodiscard]] std::string percent_encoded(std::string_view text, const char* marks = "-._~");
/// Encodes only % and `special`.
[[nodiscard]] std::string percent_escaped(std::string_view text, const char* special);
/// A % that isn't followed by two hexadecimal digits stays, and so does +.
[[nodiscard]] std::string percent_decoded(std::string_view text);

/// Encodes a field of a query or a form.
[[nodiscard]] std::string url_encoded(std::string_view text);
/// Reads + as a space. Returns nullopt if a % isn't followed by two hexadecimal digits.
[[nodiscard]] std::optional<std::string> url_decoded(std::string_view text);

}  // namespace tapline
