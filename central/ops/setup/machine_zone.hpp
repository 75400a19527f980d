// The time zone in which a server's clock is shown.
#pragma once

#include <filesystem>
#include <string>

namespace tapline::setup {

/// Returns a name such as Europe/Berlin, from TZ or else /etc/localtime below `root`. It is empty
/// for UTC, and if there is no such name.
[[nodiscard]] std::string machine_zone(const std::filesystem::path& root);

}  // namespace tapline::setup
