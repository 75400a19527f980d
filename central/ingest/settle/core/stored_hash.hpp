// Converts a hash to and from bytea.
#pragma once

#include <algorithm>
#include <string>

#include "common/row_hash.hpp"

namespace tapline::settle {

[[nodiscard]] inline std::string bytea_of(const RowHash& hash) {
    return "\\x" + to_hex(hash);
}

/// No constraint checks the length of a stored hash. A damaged one must show as a fork of its own
/// journal, and not fail the group that it is settled with.
[[nodiscard]] inline RowHash stored_hash(const std::string& bytes) {
    RowHash hash{};
    std::copy_n(bytes.begin(), std::min(bytes.size(), hash.size()), hash.begin());
    return hash;
}

}  // namespace tapline::settle
