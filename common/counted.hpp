// A number with its noun in the right form, for messages: "1 pour", "2 pours".
#pragma once

#include <string>
#include <string_view>

#include <fmt/format.h>

namespace tapline {

/// The count, then `one` if it is 1 and `many` otherwise. Both may include a verb: "pour waits",
/// "pours wait". Without `many`, the plural is `one` with an "s".
template <typename Count>
[[nodiscard]] std::string counted(Count count, std::string_view one, std::string_view many = {}) {
    if (count == 1) {
        return fmt::format("{} {}", count, one);
    }
    return many.empty() ? fmt::format("{} {}s", count, one) : fmt::format("{} {}", count, many);
}

}  // namespace tapline
