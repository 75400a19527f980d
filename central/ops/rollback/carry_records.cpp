#include "central/ops/rollback/carry_records.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/row_copy.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ops/rollback/table_policy.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view present_bars_sql =
    "SELECT coalesce(array_agg(name), ARRAY[]::text[]) FROM tapline.bar WHERE removed IS NOT TRUE";

constexpr std::string_view other_bars_sql = R"sql(
SELECT b.name FROM tapline.bar b WHERE b.name <> ALL ($1::text[])
AND NOT EXISTS (SELECT FROM tapline.controller c WHERE c.bar = b.name)
)sql";

void update_shared_columns(
    pg::Session& live, pg::Session& copy, const pg::SharedTable& table, std::string_view names
) {
    const auto columns = names.empty() ? table.columns : split_at(names, ' ');
    pg::sync_columns(live, copy, table, columns, std::nullopt);
}

/// Names $1 even if the filter doesn't, because PostgreSQL refuses an unused parameter.
std::string chosen_rows_sql(const TablePolicy& policy) {
    return fmt::format(
        "FROM {} AS t WHERE ({}) AND ($1::uuid[] IS NULL OR true)", policy.table, policy.filter
    );
}

/// A renamed bar was merged as a new one, so its old name has to go.
void drop_former_bars(pg::Session& live, pg::Session& copy) {
    const pg::SharedTable takings = pg::shared_table(live, copy, "tapline.archived_takings");
    pg::update_rows(live, copy, takings, "bar = r.bar", "t.bar IS DISTINCT FROM r.bar");
    const pg::Result present = live.run(present_bars_sql);
    for (const pg::Row row : copy.query(other_bars_sql, present[0].text(0))) {
        fleet::drop_empty_bar(copy, std::string(row.text(0)));
    }
}

}  // namespace

void carry_records(
    pg::Session& live, pg::Session& copy, const std::vector<std::string>& resending
) {
    const std::string journals = pg::array_literal(resending);
    pg::Params params;
    params.add(journals);
    // Merging comes first, because its triggers write to tables that are then replaced.
    std::vector<std::pair<pg::SharedTable, std::string>> replaced;
    for (const TablePolicy& policy : table_policies()) {
        const OnRestore action = policy.action;
        if (action != OnRestore::replace && action != OnRestore::merge &&
            action != OnRestore::clear) {
            continue;
        }
        pg::SharedTable table = pg::shared_table(live, copy, policy.table);
        if (action == OnRestore::replace) {
            replaced.emplace_back(std::move(table), chosen_rows_sql(policy));
        } else if (action == OnRestore::merge) {
            static_cast<void>(pg::add_new_rows(live, copy, table));
            update_shared_columns(live, copy, table, policy.columns);
        } else {
            copy.run("DELETE FROM " + table.name);
        }
    }
    for (std::size_t i = replaced.size(); i > 0; --i) {
        copy.exec_params("DELETE " + replaced[i - 1].second, params);
    }
    for (const auto& [table, rows] : replaced) {
        pg::copy_rows(live, copy, table, rows, params);
    }
    // A journal stays retired even if its position goes back.
    update_shared_columns(
        live, copy, pg::shared_table(live, copy, "tapline.journal"), "retired_at"
    );
    // Hellos go on until the databases are swapped, and those must open no gap.
    copy.run("UPDATE tapline.journal SET hellos = NULL");
    drop_former_bars(live, copy);
}

}  // namespace tapline::change
