// Reads a When from PostgreSQL, in the session's time zone. pg::decode takes it from a timestamptz.
#pragma once

#include "central/db/pg/decode.hpp"
#include "central/ops/health/when.hpp"

template <>
inline constexpr bool tapline::pg::decoding::is_struct<tapline::health::When> = false;

namespace tapline::health {

inline void read_column(const pg::Row& row, int column, When& value) {
    value = when_of(row.text(column));
}

[[nodiscard]] inline When read_time(pg::Session& session, std::int64_t utc_s) {
    return when_of(session.query("SELECT to_timestamp($1::bigint)", utc_s)[0].text(0));
}

}  // namespace tapline::health
