// Formats names and text as SQL. Pure.
#pragma once

#include <string>
#include <string_view>

#include "central/schema/catalog/names.hpp"

namespace tapline::draft {

using catalog::identifier;

/// 'it''s'; with E'' for backslashes and control characters, so that no line end of a file matters.
[[nodiscard]] std::string literal(std::string_view text);
/// Dollar quotes with a tag that the text doesn't hold; E'' where it has a carriage return.
[[nodiscard]] std::string body_literal(std::string_view text);

}  // namespace tapline::draft
