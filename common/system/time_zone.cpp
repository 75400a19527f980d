// Compiled alone, so that only a program that names zone_offset() links the zone database.
#include <chrono>
#include <stdexcept>

#include "common/strings.hpp"
#include "common/system/terminal.hpp"

// NOLINTBEGIN(readability-identifier-naming): libstdc++ gives the name.
namespace __gnu_cxx {

/// Otherwise libstdc++ looks below its own prefix, and then uses the rules that were compiled in.
const char* zoneinfo_dir_override() {
    return "/usr/share/zoneinfo";
}

}  // namespace __gnu_cxx

// NOLINTEND(readability-identifier-naming)

namespace tapline {

std::optional<std::chrono::seconds> zone_offset(
    std::string_view zone, std::chrono::sys_seconds at
) {
    namespace chrono = std::chrono;
    // PostgreSQL lists the files of tzdata, which include "localtime" and the copies in posix/.
    take_prefix(zone, "posix/");
    try {
        return zone == "UTC"         ? chrono::seconds(0)
               : zone == "localtime" ? chrono::current_zone()->get_info(at).offset
                                     : chrono::locate_zone(zone)->get_info(at).offset;
    } catch (const std::runtime_error&) {
        return std::nullopt;
    }
}

}  // namespace tapline
