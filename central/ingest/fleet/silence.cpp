#include "central/ingest/fleet/silence.hpp"

#include <map>
#include <utility>

namespace tapline::fleet {

namespace {

constexpr std::int64_t silent_after_s = 180;
constexpr std::int64_t own_change_within_s = 86'400;
constexpr std::int64_t other_change_within_s = 3'600;

constexpr pg::Statement insert_agent_change{
    "silence_note",
    "INSERT INTO tapline.controller_event (controller, action, who, detail)"
    " VALUES ($1::text, 'agent_changed', $1::text, $2::text || ' -> ' || $3::text)"};

// An agent that is busy with a backlog may send pours and no hello.
constexpr pg::Statement select_silent{"silence_controllers", R"sql(
SELECT name, agent_version, to_char(heard AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    extract(epoch FROM now() - heard)::bigint, extract(epoch FROM heard)::bigint
FROM (SELECT c.name, coalesce(c.agent_version, '') AS agent_version,
        greatest(c.last_seen, max(k.updated_at)) AS heard
    FROM tapline.controller c
    JOIN tapline.journal j ON j.controller = c.name AND j.reported_at IS NOT NULL
    LEFT JOIN tapline.cursor k ON k.journal_id = j.journal_id
    WHERE c.status NOT IN ('revoked', 'retired') GROUP BY c.name) h
WHERE heard < now() - $1::bigint * interval '1 second' ORDER BY heard DESC, name
)sql"};

constexpr std::string_view may_read_events_sql =
    "SELECT WHERE has_table_privilege('tapline.controller_event', 'SELECT')";

constexpr pg::Statement select_agent_changes{"silence_changes", R"sql(
SELECT controller, extract(epoch FROM at)::bigint,
    split_part(detail, ' -> ', 1), split_part(detail, ' -> ', 2),
    to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
FROM tapline.controller_event
WHERE action = 'agent_changed' AND at >= to_timestamp($1::bigint) ORDER BY event_id
)sql"};

/// Times are seconds since 1970.
class AgentHistory {
  public:
    void read(pg::Session& session, std::int64_t since_s) {
        const pg::Result rows = session.exec(select_agent_changes, since_s);
        for (const pg::Row row : rows) {
            const std::int64_t at_s = row.integer(1);
            const AgentChange change{
                std::string(row.text(2)), std::string(row.text(3)), std::string(row.text(4))};
            newest_by_controller_[std::string(row.text(0))] = {at_s, change};
            by_old_version_[{change.from, at_s}] = change;
        }
    }

    void explain(SilentController& one, std::int64_t heard_s) const {
        const auto own = newest_by_controller_.find(one.name);
        if (own != newest_by_controller_.end()) {
            const auto& [at_s, change] = own->second;
            if (heard_s - at_s <= own_change_within_s) {
                one.evidence = UpgradeEvidence::reported;
                one.change = change;
                return;
            }
        }
        const auto first =
            by_old_version_.lower_bound({one.agent_version, heard_s - other_change_within_s});
        const auto end =
            by_old_version_.upper_bound({one.agent_version, heard_s + other_change_within_s});
        if (first != end) {
            one.evidence = UpgradeEvidence::suspected;
            one.change = first->second;
        }
    }

  private:
    std::map<std::string, std::pair<std::int64_t, AgentChange>> newest_by_controller_;
    std::map<std::pair<std::string, std::int64_t>, AgentChange> by_old_version_;
};

}  // namespace

void note_agent_change(
    pg::Session& session, std::string_view controller, std::string_view from, std::string_view to
) {
    session.exec(insert_agent_change, controller, from, to);
}

Silence find_silence(pg::Session& session) {
    Silence silence;
    silence.history_readable = !session.run(may_read_events_sql).empty();
    const pg::Result rows = session.exec(select_silent, silent_after_s);
    AgentHistory history;
    if (silence.history_readable && !rows.empty()) {
        history.read(session, rows[rows.rows() - 1].integer(4) - own_change_within_s);
    }
    for (const pg::Row row : rows) {
        SilentController one;
        one.name = row.text(0);
        one.agent_version = row.text(1);
        one.last_heard = row.text(2);
        one.silent_s = row.integer(3);
        history.explain(one, row.integer(4));
        silence.controllers.push_back(std::move(one));
    }
    return silence;
}

}  // namespace tapline::fleet
