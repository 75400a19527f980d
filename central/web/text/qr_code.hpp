// A QR code as inline SVG. Pure.
#pragma once

#include "central/web/text/html.hpp"

namespace tapline::page {

/// Error{data, "qr_code"} if the text doesn't fit into one.
[[nodiscard]] Html qr_code(const std::string& text, const Html& label);

}  // namespace tapline::page
