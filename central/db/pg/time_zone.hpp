// Names of time zones that PostgreSQL reads in two ways. Pure.
#pragma once

#include <string>
#include <utility>

#include "common/strings.hpp"

namespace tapline::pg {

/// As a session's zone, CET has summer time, but in AT TIME ZONE and in a timestamp it is a fixed
/// offset. Returns the place that tzdata links such a name to, and any other name unchanged.
[[nodiscard]] inline std::string unambiguous_zone(const std::string& name) {
    constexpr std::pair<const char*, const char*> places[] = {
        {"cet", "Europe/Brussels"},
        {"met", "Europe/Brussels"},
        {"eet", "Europe/Athens"},
        {"wet", "Europe/Lisbon"}};
    for (const auto& [abbreviation, place] : places) {
        if (lower_case(name) == abbreviation) {
            return place;
        }
    }
    return name;
}

}  // namespace tapline::pg
