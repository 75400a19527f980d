#include "agent/identity/boot_file.hpp"

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::identity {

namespace {

// tapline-enroll.service names the same two files.
constexpr const char* usual_boot_file = "/boot/firmware/tapline.toml";
constexpr const char* other_boot_file = "/boot/tapline.toml";
constexpr const char* boot_file_hint =
    "`tapline-central devices token create` prints a complete file; see docs/guides/images.md";

/// PowerShell's `>` writes UTF-16. All values are ASCII, so other characters needn't survive.
std::string narrow_utf16(const std::string& text) {
    const bool little_endian = text.starts_with("\xFF\xFE");
    if (!little_endian && !text.starts_with("\xFE\xFF")) {
        return text;
    }
    std::string narrow;
    for (std::size_t i = 2; i + 1 < text.size(); i += 2) {
        const char low = text[little_endian ? i : i + 1];
        const char high = text[little_endian ? i + 1 : i];
        narrow += high == 0 && static_cast<unsigned char>(low) < 0x80 ? low : '?';
    }
    return narrow;
}

}  // namespace

BootFile read_boot_file(std::filesystem::path path) {
    if (path.empty()) {
        std::error_code ignored;
        const bool only_other = !std::filesystem::exists(usual_boot_file, ignored) &&
                                std::filesystem::exists(other_boot_file, ignored);
        path = only_other ? other_boot_file : usual_boot_file;
    }
    const auto text = read_file_if_exists(path);
    if (!text) {
        throw Error(
            ErrorKind::usage, "no_boot_file", path.string() + " doesn't exist", boot_file_hint
        );
    }
    auto file = ConfigFile::parse(narrow_utf16(*text), path.string());
    const auto central = file.text("central");
    const auto token = file.text("token");
    BootFile boot;
    boot.name = file.text("name");
    boot.tap = file.integer("tap", 1, INT32_MAX);
    file.finish();
    if (!central || !token) {
        throw Error(
            ErrorKind::usage,
            "config",
            fmt::format("{}: `{}` is missing", path.string(), central ? "token" : "central"),
            boot_file_hint
        );
    }
    boot.central = trimmed(*central);
    boot.token = parse_token(*token);
    return boot;
}

}  // namespace tapline::identity
