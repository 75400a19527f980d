#include "central/ops/rollback/carry_bars.hpp"

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "central/ingest/fleet/bars.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

namespace {

// A copy from before t0021_bar_days has no use for the bars that are marked as removed.
constexpr std::string_view present_bars_sql = R"sql(
SELECT coalesce(array_agg(b.name), ARRAY[]::text[]) FROM tapline.bar b WHERE (to_jsonb(b) ->> 'removed')::boolean IS NOT TRUE
)sql";

constexpr std::string_view other_bars_sql = R"sql(
SELECT b.name FROM tapline.bar b WHERE b.name <> ALL ($1::text[])
AND NOT EXISTS (SELECT FROM tapline.controller c WHERE c.bar = b.name)
)sql";

bool is_in_both(pg::Session& failed, pg::Session& copy, const char* table) {
    return has_table(failed, table) && has_table(copy, table);
}

void carry_bar_column(pg::Session& failed, pg::Session& copy, const char* name) {
    const pg::SharedTable table = pg::shared_table(failed, copy, name);
    pg::update_rows(failed, copy, table, "bar = r.bar", "t.bar IS DISTINCT FROM r.bar");
}

}  // namespace

void carry_bars(pg::Session& failed, pg::Session& copy) {
    if (is_in_both(failed, copy, "tapline.bar")) {
        const pg::SharedTable bars = pg::shared_table(failed, copy, "tapline.bar");
        static_cast<void>(pg::add_new_rows(failed, copy, bars));
        pg::sync_columns(failed, copy, bars, bars.columns, std::nullopt);
    }
}

void carry_bar_assignments(pg::Session& failed, pg::Session& copy) {
    if (!is_in_both(failed, copy, "tapline.page_account")) {
        return;
    }
    carry_bar_column(failed, copy, "tapline.controller");
    if (is_in_both(failed, copy, "tapline.former_bar")) {
        // This also replaces the moves that the copy's trigger has just recorded.
        for (const char* name : {"tapline.former_bar", "tapline.former_controller"}) {
            copy.run(fmt::format("DELETE FROM {}", name));
            static_cast<void>(pg::add_new_rows(failed, copy, pg::shared_table(failed, copy, name)));
        }
        // Only renames are carried: receipts that were archived since the backup come back.
        carry_bar_column(failed, copy, "tapline.archived_takings");
    }
    if (is_in_both(failed, copy, "tapline.bar")) {
        const pg::Result present = failed.run(present_bars_sql);
        for (const pg::Row row : copy.query(other_bars_sql, present[0].text(0))) {
            fleet::drop_empty_bar(copy, std::string(row.text(0)));
        }
    }
}

}  // namespace tapline::change
