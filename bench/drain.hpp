// Drain: how fast a backlog reaches PostgreSQL through agents and central, beside what PostgreSQL
// takes from one bare session.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "bench/lab/lab.hpp"
#include "bench/lab/visits.hpp"

namespace tapline::bench {

struct DrainOptions {
    std::int64_t rows = 200'000;
    int journals = 50;
    int agents = 4;
    int rounds = 3;
    BarRevision revision = BarRevision::r0001;
    bool tls = false;            ///< adds a side with TLS
    bool undated = false;        ///< no agent ran before the pours, so their times are unknown
    std::int64_t bare_rows = 0;  ///< per transaction of the bare side; 0 finds the fastest size
};

/// Every round runs all sides, each in a database of its own, in alternating order.
[[nodiscard]] nlohmann::ordered_json measure_drain(const Lab& lab, const DrainOptions& options);

/// Rows per second of one run of tapline's side alone; `round` tells its logs from others.
[[nodiscard]] double drain_once(const Lab& lab, const DrainOptions& options, int round);

}  // namespace tapline::bench
