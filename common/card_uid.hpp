// Releases of the tap's program spell one card as "8C 5E FC 0C", "8C5EFC0C" and "8c5efc0c".
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "common/hex.hpp"
#include "common/strings.hpp"

namespace tapline {

/// Returns the card's letters and digits in lower case, which all its spellings share.
[[nodiscard]] inline std::string normalised_card(std::string_view card_uid) {
    std::string normal = lower_case(card_uid);
    std::erase_if(normal, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); });
    return normal;
}

/// Keeps at most four characters, and at most half of the card. A UUID, which is a guest's key and
/// no card, stays whole.
[[nodiscard]] inline std::string masked_card(const std::string& card_uid) {
    const std::string normal = upper_case(normalised_card(card_uid));
    const std::size_t kept = std::min<std::size_t>(4, normal.size() / 2);
    return normal.empty() || is_uuid(card_uid) ? card_uid
                                               : "…" + normal.substr(normal.size() - kept);
}

}  // namespace tapline
