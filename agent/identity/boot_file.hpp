// tapline.toml on the boot partition tells a new device where and how to enrol
// (docs/guides/images.md).
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "agent/identity/token.hpp"

namespace tapline::identity {

struct BootFile {
    std::string central;
    Token token;
    std::optional<std::string> name;
    std::optional<std::int64_t> tap;
};

/// An empty path means the boot partition. Throws Error{usage, "no_boot_file" | "config" |
/// "bad_token"} or Error{storage, "read_file"}.
[[nodiscard]] BootFile read_boot_file(std::filesystem::path path);

}  // namespace tapline::identity
