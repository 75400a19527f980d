#include "central/ingest/pours/takings_groups.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/ingest/pours/kegs.hpp"
#include "central/ingest/pours/names.hpp"
#include "common/natural_order.hpp"

namespace tapline::pours {

namespace {

// {0} the group, {1} the receipts, {2} joins. The other parameters are those of all takings.
constexpr std::string_view group_totals_sql = R"sql(
SELECT coalesce({0}::text, ''), place.bar, count(*) FILTER (WHERE r.ml <> 0 OR r.amount <> 0), sum(r.ml)::bigint, (sum(r.amount) * 100)::bigint
FROM ({1}) r {2} JOIN unnest($3::text[], $4::date[], $5::date[]) AS w (bar, first_day, last_day)
    ON w.bar = place.bar AND business.day BETWEEN w.first_day AND w.last_day
WHERE $6::text <> '' AND $7::text <> '' GROUP BY 1, 2
)sql";

}  // namespace

std::string takings_groups_sql(
    const bar::Rules& rules,
    const std::string& grouping,
    const std::string& receipts,
    const std::string& join_day
) {
    const bool by_own_keg = grouping == "beer" && keeps_kegs(rules);
    if (rules.pours.empty() || (grouping == "beer" && !by_own_keg)) {
        return fmt::format(
            group_totals_sql, grouping == "beer" ? "r.keg" : "NULL", receipts, join_day
        );
    }
    const std::string joins = fmt::format(
        "{} LEFT JOIN ({}\n) AS p (id, tap, payer, keg, ml, amount, poured) ON p.id::text = "
        "r.pour_id::text {}",
        join_day,
        rules.pours.sql,
        by_own_keg ? join_keg_sql("p.tap", "p.poured") : ""
    );
    return fmt::format(group_totals_sql, by_own_keg ? "k.beer" : "p.tap", receipts, joins);
}

void add_groups(
    pg::Session& session,
    const bar::Rules* rules,
    std::vector<TakingsGroup> found,
    TakingsReport& report
) {
    if (rules != nullptr && report.grouping == "beer" && !keeps_kegs(*rules)) {
        std::vector<std::string> keg_ids(found.size());
        std::ranges::transform(found, keg_ids.begin(), &TakingsGroup::name);
        NamesByKey beers = beer_names(session, *rules, keg_ids);
        for (TakingsGroup& group : found) {
            group.name = beers[group.name];
        }
    }
    std::map<std::pair<std::string, std::string>, TakingsSum> sums;
    for (const TakingsRow& total : report.bar_totals) {
        sums[{total.bar, ""}] = total.sum;
    }
    for (const auto& [name, bar, sum] : found) {
        sums[{bar, name}] += sum;
        sums[{bar, ""}] += {-sum.pours, -sum.charged_ml, -sum.charged_cents};
    }
    for (const auto& [key, sum] : sums) {
        if (sum.charged_ml != 0 || sum.charged_cents != 0) {
            report.groups.push_back({key.second, key.first, sum});
        }
    }
    std::ranges::sort(report.groups, [](const TakingsGroup& left, const TakingsGroup& right) {
        return left.bar != right.bar ? natural_less(left.bar, right.bar)
                                     : natural_less(left.name, right.name);
    });
}

}  // namespace tapline::pours
