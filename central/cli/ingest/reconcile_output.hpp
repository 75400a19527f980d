// Formats the results of `reconcile` as text and as JSON. Pure.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/ingest/reconcile/correct.hpp"
#include "central/ingest/reconcile/report.hpp"

namespace tapline::cli {

[[nodiscard]] std::string reconcile_text(
    const reconcile::Report& report, const reconcile::ReportRequest& request
);
[[nodiscard]] nlohmann::ordered_json reconcile_json(
    const reconcile::Report& report, const reconcile::ReportRequest& request
);

[[nodiscard]] std::string mispriced_pours_text(
    const std::vector<reconcile::MispricedPour>& pours, std::int64_t limit
);
[[nodiscard]] nlohmann::ordered_json mispriced_pours_json(
    const std::vector<reconcile::MispricedPour>& pours, bool booked
);

}  // namespace tapline::cli
