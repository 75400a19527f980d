// Small HTTP requests through curl, for notices and gateway metrics. A failure never stops a
// change.
#pragma once

#include <optional>
#include <string>

namespace tapline::change {

/// GET within 5 s, at most 8 MiB; nullopt: it didn't come.
[[nodiscard]] std::optional<std::string> fetch(const std::string& url);

/// POST of a JSON text within 10 s. Empty: it was taken; else why not, without the URL, which is a
/// secret as a rule: no argument carries it either.
[[nodiscard]] std::string post_json(const std::string& url, const std::string& body);

}  // namespace tapline::change
