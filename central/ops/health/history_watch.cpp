#include "central/ops/health/history_watch.hpp"

#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/schema/revision/ledger.hpp"

namespace tapline::health {

std::vector<bar::HistoryLapse> read_stopped_histories(
    pg::Session& session, const bar::Rules& rules
) {
    const pg::Result found = bar::queue_history_lapses(session).get();
    auto lapses = bar::lapses_for_rules(found, rules);
    std::erase_if(lapses, [&session](const bar::HistoryLapse& lapse) {
        return (lapse.repair_sql.empty() && !lapse.is_absent) ||
               (!lapse.is_stored && revision::is_migration_running(session));
    });
    return lapses;
}

void watch_histories(pg::Session& session) {
    settle::watch_for_restore(session);
    if (!revision::is_migration_running(session)) {
        bar::store_history_lapses(session);
    }
}

}  // namespace tapline::health
