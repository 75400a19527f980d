// The names and local times that a page shows in place of keys and timestamps. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "central/ingest/pours/names.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

/// The key is the time in microseconds since 1970 UTC.
using LocalTimes = std::map<std::int64_t, When>;

struct Labels {
    bool shows_names = false;  ///< whether this person may see and search guests' names
    pours::NamesByKey guests{};
    pours::NamesByKey beers{};        ///< by keg
    pours::NamesByKey kegs_on_tap{};  ///< "Tap 1: Pils", as suggestions in forms
    LocalTimes times{};
};

/// Shortens a UUID. Both ends are kept, because sequential UUIDs have the same start.
[[nodiscard]] std::string abbreviated_key(const std::string& key);

/// Returns "" if the key has no name.
[[nodiscard]] std::string name_of(const pours::NamesByKey& names, const std::string& key);

/// Shows the name, or else a short form of the id, and links to the guest's pours.
[[nodiscard]] Html guest_link(const View& view, const std::string& id, const std::string& name);
/// Two kegs may hold the same beer, so a short form of the id follows its name.
[[nodiscard]] Html keg_label(const std::string& id, const std::string& beer);
/// Includes the seconds, which decide who held a card. Shows a dash for nullopt.
[[nodiscard]] Html precise_time(const LocalTimes& times, std::optional<std::int64_t> time_us);
[[nodiscard]] std::string charge_address(const std::string& id);

[[nodiscard]] Html guest_input(const View& view, const Labels& labels);
/// A page with this field must contain keg_suggestions() once.
[[nodiscard]] Html keg_input(const View& view);
[[nodiscard]] Html keg_suggestions(const Labels& labels);
[[nodiscard]] Html volume_input(const View& view);
[[nodiscard]] Html reason_input(const View& view);
[[nodiscard]] Html menu_option(
    const std::string& value, const std::string& chosen, const Html& label
);
/// The menu `bar`. `none` labels its first option, which is empty.
[[nodiscard]] Html bar_menu(
    const View& view,
    const std::vector<std::string>& bars,
    const std::string& chosen,
    std::string_view none
);
[[nodiscard]] Html radio_button(const char* name, const std::string& value, const Html& label);

}  // namespace tapline::page
