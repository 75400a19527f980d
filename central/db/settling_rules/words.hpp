// Parses the lists in the headers of rules files. Private to central/db/settling_rules.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace tapline::bar {

/// "(a, b)" or "a, b"; one empty name for an empty text.
[[nodiscard]] std::vector<std::string> listed(std::string_view text);

}  // namespace tapline::bar
