// Formats a hash as a bytea parameter.
#pragma once

#include <string>

#include "common/row_hash.hpp"

namespace tapline::settle {

[[nodiscard]] inline std::string bytea_of(const RowHash& hash) {
    return "\\x" + to_hex(hash);
}

}  // namespace tapline::settle
