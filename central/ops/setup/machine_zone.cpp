#include "central/ops/setup/machine_zone.hpp"

#include <string_view>
#include <system_error>

#include "common/config.hpp"

namespace tapline::setup {

std::string machine_zone(const std::filesystem::path& root) {
    constexpr std::string_view directory = "zoneinfo/";
    std::error_code unreadable;
    std::string zone = process_environment()("TZ").value_or(
        std::filesystem::read_symlink(root / "etc/localtime", unreadable).string()
    );
    if (const auto at = zone.find(directory); at != std::string::npos) {
        zone.erase(0, at + directory.size());
    }
    zone.erase(0, zone.starts_with(':') ? 1 : 0);
    // Names without an area are abbreviations or offsets, which PostgreSQL may read otherwise.
    const bool is_place =
        zone.find('/') != std::string::npos && zone[0] >= 'A' && zone[0] <= 'Z' &&
        !zone.starts_with("Etc/") &&
        std::filesystem::is_regular_file("/usr/share/zoneinfo/" + zone, unreadable);
    return is_place ? zone : "";
}

}  // namespace tapline::setup
