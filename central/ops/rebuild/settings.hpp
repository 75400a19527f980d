// Adapts the lost server's settings to the new one. Pure.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/url.hpp"

namespace tapline::rebuild {

/// Whether a TOML text has anything but comments. The package's central.toml hasn't.
[[nodiscard]] bool has_settings(const std::string& text);

/// Sets a string, or removes the key for nullopt. The rest stays as its author wrote it. Throws
/// Error{usage, "config"} if the key has no line of its own.
[[nodiscard]] std::string replace_setting(
    const std::string& text, const std::string& key, const std::optional<std::string>& value
);

/// Returns the login of `stored` for `database` on the server that `server` leads to.
[[nodiscard]] std::string moved_url(
    const pg::DatabaseUrl& stored, const pg::DatabaseUrl& server, const std::string& database
);

}  // namespace tapline::rebuild
