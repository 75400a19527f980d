#include "central/ops/rollback/carry_values.hpp"

#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

namespace {

// $1 a snapshot or NULL. A pour may fit only in the last round, when its values are no longer new;
// $2 is the oldest time among the values that have stayed behind.
constexpr std::string_view written_values_sql = R"sql(
SELECT v.pour_id, v.added, v.settled_at FROM tapline.pour_value v WHERE $1::text IS NULL OR age(v.xmin) <= age($1::text::xid)
OR v.settled_at >= $2::timestamptz
)sql";

// {} true if the copy has the pour, or NULL -> the oldest time that has stayed behind
constexpr std::string_view write_values_sql = R"sql(
WITH given AS (
    SELECT i.*, coalesce({}) AS has_pour
    FROM unnest($1::text[], $2::jsonb[], $3::timestamptz[]) AS i(pour_id, added, settled_at)
    WHERE i.added IS DISTINCT FROM (SELECT v.added FROM tapline.pour_value v WHERE v.pour_id = i.pour_id)),
written AS (
    INSERT INTO tapline.pour_value (pour_id, added, settled_at) SELECT pour_id, added, settled_at FROM given WHERE has_pour
    ON CONFLICT (pour_id) DO UPDATE SET added = excluded.added)
SELECT least(min(settled_at), $4::timestamptz) FROM given WHERE has_pour IS NULL
)sql";

std::string pour_lookup_sql(pg::Session& copy, const std::string& relation) {
    const std::string key_type = pours::column_type(copy, relation, "p.pour_id");
    return fmt::format(
        "(SELECT true FROM {} WHERE {} LIMIT 1)",
        relation,
        pours::key_equals("p.pour_id", key_type, "i.pour_id")
    );
}

}  // namespace

void ValueCarrier::carry(
    pg::Session& failed, pg::Session& copy, const std::optional<std::string>& since
) {
    if (failed.run("SELECT FROM tapline.pour_value LIMIT 1").empty()) {
        return;
    }
    std::string lookups = pour_lookup_sql(copy, "tapline.receipt p");
    // A pour that the bar booked itself has no receipt.
    if (const bar::SqlStatement& section = bar::choose_rules(copy).rules->pours; !section.empty()) {
        lookups += ", " + pour_lookup_sql(copy, fmt::format("({}\n) AS p (pour_id)", section.sql));
    }
    const std::string write = fmt::format(write_values_sql, lookups);
    pg::Params params;
    params.add(since);
    params.add(oldest_left_);
    pg::read_pages(failed, written_values_sql, params, [&](const pg::Result& page) {
        pg::ArrayBuilder ids, values, times;
        for (const pg::Row row : page) {
            ids.text(row.text(0));
            values.text(row.text(1));
            times.text(row.text(2));
        }
        oldest_left_ = copy.query(write, ids, values, times, oldest_left_)[0].optional_text(0);
    });
}

}  // namespace tapline::change
