// A device as its certificate names it.
#pragma once

#include <string>
#include <string_view>

#include "common/row_hash.hpp"
#include "common/system/clock.hpp"

namespace tapline::fleet {

[[nodiscard]] inline bool is_controller_name(std::string_view name) {
    constexpr std::size_t max_chars = 64;
    constexpr std::string_view allowed =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    return !name.empty() && name.size() <= max_chars &&
           name.find_first_not_of(allowed) == std::string_view::npos;
}

struct Caller {
    std::string name;  ///< the certificate's common name: the controller
    std::string serial;
    RowHash fingerprint{};
    RowHash key_hash{};
    UtcTime not_after;
};

enum class Standing {
    enrolled,
    pending,  ///< of our authority, but not known here: an operator says what it is
    revoked,
};

}  // namespace tapline::fleet
