// Serves the page under a path such as /taps. All other code reads and writes addresses as if the
// page were at the root. Pure.
#pragma once

#include <string>
#include <string_view>

#include "common/net/http.hpp"

namespace tapline::page {

/// Whether `url` under [page] is written as browsers write it, with a path that needs no escaping.
[[nodiscard]] bool is_public_url(std::string_view url);

/// Returns "https://example.org" for "https://example.org/taps/". It points into `url`.
[[nodiscard]] std::string_view url_origin(std::string_view url);

/// Returns "/taps" for "https://example.org/taps/", and "" without a path. It points into `url`.
[[nodiscard]] std::string_view base_path(std::string_view url);

/// Leaves other targets as they are, because some proxies remove the base path themselves.
[[nodiscard]] std::string strip_base_path(std::string_view base, std::string_view target);

/// Moves links, forms, redirects and cookies under the base path.
void add_base_path(std::string_view base, http::Response& response);

}  // namespace tapline::page
