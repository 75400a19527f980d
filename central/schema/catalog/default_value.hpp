// Defaults that give the same value, however they were written. Pure.
#pragma once

#include <string_view>

namespace tapline::catalog {

/// Of two columns or domains of the same type, as PostgreSQL prints type and default: 0 and 0.00 in
/// a numeric, 'x'::text and 'x'::character varying in a text. What isn't a plain number or text is
/// compared by same_definition.
[[nodiscard]] bool same_default(std::string_view type, std::string_view a, std::string_view b);

}  // namespace tapline::catalog
