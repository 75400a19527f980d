#include "central/ingest/fleet/silence.hpp"

#include <map>
#include <utility>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"

namespace tapline::fleet {

namespace {

constexpr std::int64_t own_change_within_s = 86'400;
constexpr std::int64_t other_change_within_s = 3'600;

constexpr pg::Statement insert_agent_change{
    "silence_note",
    "INSERT INTO tapline.controller_event (controller, action, who, detail)"
    " VALUES ($1::text, 'agent_changed', $1::text, $2::text || ' -> ' || $3::text)"};

// An agent that is busy with a backlog may send pours and no hello. The heartbeat is that of
// the latest hello, and at least $2.
constexpr std::string_view silent_controllers_sql = R"sql(
SELECT name, agent_version, to_char(heard AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    extract(epoch FROM now() - heard)::bigint, extract(epoch FROM heard)::bigint, heartbeat_s
FROM (SELECT c.name, coalesce(c.agent_version, '') AS agent_version,
        greatest(c.last_seen, max(k.updated_at)) AS heard, (array_agg(greatest(j.heartbeat_s, $2::int) ORDER BY j.reported_at DESC))[1] AS heartbeat_s
    FROM tapline.controller c
    JOIN tapline.journal j ON j.controller = c.name AND j.reported_at IS NOT NULL
    LEFT JOIN tapline.cursor k ON k.journal_id = j.journal_id
    WHERE @in_service(c) GROUP BY c.name) h
WHERE heard < now() - $1::bigint * interval '1 second' ORDER BY heard DESC, name
)sql";

constexpr pg::Statement select_agent_changes{"silence_changes", R"sql(
SELECT controller, extract(epoch FROM at)::bigint,
    split_part(detail, ' -> ', 1), split_part(detail, ' -> ', 2),
    to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
FROM tapline.controller_event
WHERE action = 'agent_changed' AND at >= to_timestamp($1::bigint) ORDER BY event_id
)sql"};

struct SilentRow {
    std::string name;
    std::string agent_version;
    std::string last_heard;
    std::int64_t silent_s = 0;
    std::int64_t heard_s = 0;
    std::int64_t heartbeat_s = 0;
};

struct AgentChangeRow {
    std::string controller;
    std::int64_t at_s = 0;
    AgentChange change;
};

/// Times are seconds since 1970.
class AgentHistory {
  public:
    void read(pg::Session& session, std::int64_t since_s) {
        const pg::Result rows = session.exec(select_agent_changes, since_s);
        for (const auto& [controller, at_s, change] : pg::decode_all<AgentChangeRow>(rows)) {
            newest_by_controller_[controller] = {at_s, change};
            by_old_version_[{change.from, at_s}] = change;
        }
    }

    void explain(SilentController& silent, std::int64_t heard_s) const {
        const auto own = newest_by_controller_.find(silent.name);
        if (own != newest_by_controller_.end()) {
            const auto& [at_s, change] = own->second;
            if (heard_s - at_s <= own_change_within_s) {
                silent.evidence = UpgradeEvidence::reported;
                silent.change = change;
                return;
            }
        }
        const auto first =
            by_old_version_.lower_bound({silent.agent_version, heard_s - other_change_within_s});
        const auto end =
            by_old_version_.upper_bound({silent.agent_version, heard_s + other_change_within_s});
        if (first != end) {
            silent.evidence = UpgradeEvidence::suspected;
            silent.change = first->second;
        }
    }

  private:
    std::map<std::string, std::pair<std::int64_t, AgentChange>> newest_by_controller_;
    std::map<std::pair<std::string, std::int64_t>, AgentChange> by_old_version_;
};

}  // namespace

void log_agent_change(
    pg::Session& session, std::string_view controller, std::string_view from, std::string_view to
) {
    session.exec(insert_agent_change, controller, from, to);
}

Silence find_silence(pg::Session& session) {
    Silence silence;
    silence.history_readable =
        session.boolean("SELECT has_table_privilege('tapline.controller_event', 'SELECT')");
    auto rows = pg::decode_all<SilentRow>(session.query(
        compat::fleet_sql(silent_controllers_sql),
        compat::silent_after_s(default_heartbeat_s),
        default_heartbeat_s
    ));
    std::erase_if(rows, [](const SilentRow& row) {
        return row.silent_s < compat::silent_after_s(row.heartbeat_s);
    });
    AgentHistory history;
    if (silence.history_readable && !rows.empty()) {
        history.read(session, rows.back().heard_s - own_change_within_s);
    }
    for (const SilentRow& row : rows) {
        silence.controllers.push_back({row.name, row.agent_version, row.last_heard, row.silent_s});
        history.explain(silence.controllers.back(), row.heard_s);
    }
    return silence;
}

}  // namespace tapline::fleet
