// A row's hash on its way to and from a bytea column.
#pragma once

#include <algorithm>
#include <string>

#include "central/db/pg/session.hpp"
#include "common/row_hash.hpp"

namespace tapline::settle {

[[nodiscard]] inline std::string bytea_of(const RowHash& hash) {
    return "\\x" + to_hex(hash);
}

[[nodiscard]] inline RowHash hash_in(const pg::Row& row, int column) {
    RowHash hash{};
    const auto bytes = row.bytes(column);
    std::copy_n(bytes.begin(), std::min(bytes.size(), hash.size()), hash.begin());
    return hash;
}

}  // namespace tapline::settle
