// What people call a revision.
#pragma once

#include <string>

namespace tapline::revision {

/// An id that `revision` has drawn at random says nothing, so its message stands for it.
[[nodiscard]] inline std::string title_of(const std::string& id, const std::string& message) {
    constexpr std::size_t random_id_digits = 12;
    const bool is_random = id.size() == random_id_digits &&
                           id.find_first_not_of("0123456789abcdef") == std::string::npos;
    return is_random && !message.empty() ? message : id;
}

}  // namespace tapline::revision
