// Makes a checkout of the bar's revisions on a rebuilt server.
#pragma once

#include <filesystem>
#include <string>

namespace tapline::rebuild {

/// Makes `checkout` a git repository with a copy of `revisions`, unless it exists. Returns a
/// sentence on what it did, or "".
[[nodiscard]] std::string make_checkout(
    const std::filesystem::path& revisions,
    const std::filesystem::path& checkout,
    const std::string& who
);

}  // namespace tapline::rebuild
