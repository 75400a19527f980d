#include "agent/journal/schema/repair/manual_triggers.hpp"

#include <algorithm>

#include <sqlite3.h>

#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view manual_triggers_table = "_tapline_manual_trigger";
constexpr std::string_view sql_other_triggers = R"sql(
SELECT g.name, lower(t.name) FROM sqlite_schema AS g
JOIN sqlite_schema AS t ON t.type = 'table' AND t.name = g.tbl_name COLLATE NOCASE
WHERE g.type = 'trigger' AND lower(t.name) <> 'pours' AND g.name NOT GLOB '_tapline*' AND g.name NOT GLOB 'tapline_*')sql";
constexpr std::string_view sql_create_manual_triggers = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_manual_trigger (name TEXT PRIMARY KEY, on_table TEXT NOT NULL) WITHOUT ROWID)sql";

ManualTriggers read_pairs(Database& database, std::string_view sql) {
    ManualTriggers triggers;
    for (auto row = database.prepare(sql); row.step();) {
        triggers.emplace(row.text(0), row.text(1));
    }
    return triggers;
}

ManualTriggers remembered(Database& database) {
    return has_table(database, manual_triggers_table)
               ? read_pairs(database, "SELECT name, on_table FROM _tapline_manual_trigger")
               : ManualTriggers();
}

}  // namespace

ManualTriggers find_manual_triggers(Database& database) {
    ManualTriggers triggers = read_pairs(database, sql_other_triggers);
    std::erase_if(triggers, [&database](const auto& trigger) {
        bool fills_pours = false;
        const auto watch = [&](const SqlAction& action) {
            fills_pours =
                fills_pours || (action.code == SQLITE_INSERT && action.context == trigger.first &&
                                lower_case(action.first) == "pours");
            return true;
        };
        const Fence fence(database, watch, 1);
        static_cast<void>(trigger_error(database, trigger.second));
        return !fills_pours;
    });
    return triggers;
}

void remember_manual_triggers(Database& database, const ManualTriggers& found) {
    if (found.empty() || std::ranges::includes(remembered(database), found)) {
        return;
    }
    Transaction transaction(database, Manners::readers_first);
    database.exec(sql_create_manual_triggers);
    for (const auto& [name, table] : found) {
        database.prepare("INSERT OR REPLACE INTO _tapline_manual_trigger VALUES (?1, ?2)")
            .bind(1, name)
            .bind(2, table)
            .run();
    }
    transaction.commit();
}

ManualTriggers lost_manual_triggers(Database& database) {
    ManualTriggers lost = remembered(database);
    for (const auto& present : lost.empty() ? lost : find_manual_triggers(database)) {
        std::erase_if(lost, [&present](const auto& one) {
            return one.first == present.first || one.second == present.second;
        });
    }
    return lost;
}

void forget_manual_triggers(Database& database, const std::string& table) {
    if (has_table(database, manual_triggers_table)) {
        database
            .prepare(
                "DELETE FROM _tapline_manual_trigger WHERE ?1 IN ('', on_table) OR on_table NOT IN "
                "(SELECT lower(name) FROM sqlite_schema)"
            )
            .bind(1, lower_case(table))
            .run();
    }
}

}  // namespace tapline::journal
