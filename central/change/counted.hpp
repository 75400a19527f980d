// A number with its noun, for messages.
#pragma once

#include <string>
#include <string_view>

namespace tapline::change {

/// "1 pour", "2 pours". many: the plural, where it isn't `one` with an s.
template <typename Number>
[[nodiscard]] std::string counted(Number number, std::string_view one, std::string_view many = {}) {
    std::string text = std::to_string(number) + ' ';
    if (number == 1) {
        return text.append(one);
    }
    return many.empty() ? text.append(one) + 's' : text.append(many);
}

}  // namespace tapline::change
