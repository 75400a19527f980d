// A time with the offset that the bar's zone had then. PostgreSQL knows the zones, so the offset
// comes with each time that it prints. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace tapline::health {

inline constexpr std::int64_t hour_s = 3'600;
inline constexpr std::int64_t day_s = 24 * hour_s;

struct When {
    std::int64_t utc_s = 0;  ///< since 1970; 0: not known
    std::int64_t offset_s = 0;

    [[nodiscard]] bool known() const noexcept { return utc_s != 0; }

    /// "2026-11-20 18:03"
    [[nodiscard]] std::string local() const;

    /// "2026-11-20T17:03:11Z"
    [[nodiscard]] std::string iso_utc() const;

    [[nodiscard]] std::string day() const { return local().substr(0, 10); }

    [[nodiscard]] std::string clock() const { return local().substr(11); }
};

/// "2026-11-20 18:03:11.5+05:30" or "2026-11-20T18:03:11Z". Anything else isn't known.
[[nodiscard]] When when_of(std::string_view text);

}  // namespace tapline::health
