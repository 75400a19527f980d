// Releases of the tap's program spell one card as "8C 5E FC 0C", "8C5EFC0C" and "8c5efc0c".
#pragma once

#include <string>
#include <string_view>

#include "common/strings.hpp"

namespace tapline {

/// Returns the card's letters and digits in lower case, which all its spellings share.
[[nodiscard]] inline std::string normalised_card(std::string_view card_uid) {
    std::string normal = lower_case(card_uid);
    std::erase_if(normal, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); });
    return normal;
}

}  // namespace tapline
