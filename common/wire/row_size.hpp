// The size of a row on the wire, for filling a batch up to its limit.
#pragma once

#include <cstddef>

#include "common/pour.hpp"

namespace tapline::wire {

/// Returns encode_row(row).size() without building the text.
[[nodiscard]] std::size_t encoded_size(const RawPour& row);

}  // namespace tapline::wire
