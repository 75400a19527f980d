// Chooses the form of a word that follows a number. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace tapline {

/// Replaces each `{N:one|many}` by the form for the number in `values[N]`, whose digits may be
/// grouped. Three forms are chosen as in Russian. Other placeholders stay.
[[nodiscard]] std::string choose_plurals(
    std::string_view pattern, std::span<const std::string> values
);

}  // namespace tapline
