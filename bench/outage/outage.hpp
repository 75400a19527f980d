// How long a large fleet needs to deliver its backlog after an outage, and what that costs.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "bench/lab/lab.hpp"

namespace tapline::bench {

struct OutageOptions {
    int controllers = 10'000;
    int centrals = 2;
    int hours = 8;
    int pours_per_hour = 30;  ///< of each tap
    int steady_s = 30;        ///< measured after the last controller has caught up
    bool at_once = false;     ///< all agents start together, instead of ending their retry pauses
    bool standby = false;     ///< every COMMIT waits for a synchronous standby
};

[[nodiscard]] nlohmann::ordered_json measure_outage(const Lab& lab, const OutageOptions& options);

}  // namespace tapline::bench
