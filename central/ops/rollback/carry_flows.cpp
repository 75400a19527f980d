#include "central/ops/rollback/carry_flows.hpp"

#include <algorithm>

#include "central/db/pg/row_copy.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view flows_sql =
    "SELECT keg_id, sum(accounted_volume_ml)::bigint FROM public.non_sale_flows WHERE keg_id IS "
    "NOT NULL GROUP BY keg_id";

// The backend stops at an empty keg, so only pours can have taken a volume below 0.
constexpr std::string_view lowest_volume_sql =
    "SELECT least(0, min(current_volume_ml)) FROM public.kegs WHERE keg_id::text = $1";
constexpr std::string_view deduct_flow_sql = R"sql(
UPDATE public.kegs SET current_volume_ml = greatest(current_volume_ml - $2::bigint, least(current_volume_ml, $3::bigint))
WHERE keg_id::text = $1
)sql";

std::map<std::string, std::int64_t> flows_by_keg_ml(pg::Session& copy) {
    std::map<std::string, std::int64_t> flows_ml;
    const auto columns = pg::shared_table(copy, copy, flows_table).columns;
    if (std::ranges::contains(columns, "keg_id") &&
        std::ranges::contains(columns, "accounted_volume_ml")) {
        for (const pg::Row row : copy.run(flows_sql)) {
            flows_ml.emplace(row.text(0), row.integer(1));
        }
    }
    return flows_ml;
}

}  // namespace

FlowDeduction::FlowDeduction(pg::Session& copy) : before_ml_(flows_by_keg_ml(copy)) {}

void FlowDeduction::deduct(
    pg::Session& failed, pg::Session& copy, const std::set<std::string>& whole_kegs
) {
    const pg::SharedTable kegs = pg::shared_table(failed, copy, "public.kegs");
    const bool is_comparable = std::ranges::contains(kegs.columns, "keg_id") &&
                               std::ranges::contains(kegs.columns, "current_volume_ml") &&
                               !std::ranges::contains(kegs.converted, "current_volume_ml");
    for (const auto& [keg, now_ml] : flows_by_keg_ml(copy)) {
        const std::int64_t added_ml = now_ml - before_ml_[keg];
        if (added_ml != 0 && !whole_kegs.contains(keg)) {
            const std::int64_t lowest_ml =
                is_comparable ? failed.integer(lowest_volume_sql, keg) : 0;
            copy.query(deduct_flow_sql, keg, added_ml, lowest_ml);
        }
    }
}

}  // namespace tapline::change
