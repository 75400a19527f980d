#include "central/ops/rollback/carry_rollouts.hpp"

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "common/counted.hpp"

namespace tapline::change {

namespace {

struct LaterTable {
    const char* loss;
    const char* table;
    const char* revision;
    const char* condition = "true";
    const char* added_table = table;  ///< one that the revision creates
};

constexpr LaterTable later_tables[] = {
    {"bars", "tapline.bar", "t0015_bars", "time_zone IS NOT NULL"},
    {"rollouts", "tapline.rollout_event", "t0016_rollouts"},
    {"added-values", "tapline.pour_value", "t0017_pour_values"},
    {"bar-moves", "tapline.former_bar", "t0021_bar_days"},
    {"day-starts",
     "tapline.bar",
     "t0021_bar_days",
     "day_start_minute IS NOT NULL",
     "tapline.former_bar"},
};

}  // namespace

void carry_rollouts(pg::Session& live, pg::Session& copy) {
    if (!level::has(live, level::Feature::rollouts) ||
        !level::has(copy, level::Feature::rollouts)) {
        return;
    }
    for (const char* name :
         {"tapline.user_revision", "tapline.rollout", "tapline.journal_report"}) {
        copy.run(fmt::format("DELETE FROM {}", name));
        static_cast<void>(pg::add_new_rows(live, copy, pg::shared_table(live, copy, name)));
    }
    const pg::SharedTable events = pg::shared_table(live, copy, "tapline.rollout_event");
    static_cast<void>(pg::add_new_rows(live, copy, events));
}

std::vector<LostTable> find_lost_tables(pg::Session& live, pg::Session& copy) {
    std::vector<LostTable> lost;
    for (const auto& [loss, table, revision, condition, added_table] : later_tables) {
        if (!has_table(live, added_table) || has_table(copy, added_table)) {
            continue;
        }
        const auto rows =
            live.run(fmt::format("SELECT count(*) FROM {} WHERE {}", table, condition))[0].integer(0
            );
        if (rows > 0) {
            lost.push_back(
                {loss,
                 fmt::format(
                     "{} of {}, because the backup is older than {}",
                     counted(rows, "row"),
                     table,
                     revision
                 )}
            );
        }
    }
    return lost;
}

}  // namespace tapline::change
