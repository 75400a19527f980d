// Lets pg::decode read a When from one timestamptz column.
#pragma once

#include "central/db/pg/decode.hpp"
#include "central/web/when.hpp"

template <>
inline constexpr bool tapline::pg::decoding::is_struct<tapline::page::When> = false;

namespace tapline::page {

inline void read_column(const pg::Row& row, int column, When& value) {
    value = when_of(row.text(column));
}

}  // namespace tapline::page
