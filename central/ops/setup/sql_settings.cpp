#include "central/ops/setup/sql_settings.hpp"

#include <string_view>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/preflight/utc_values.hpp"
#include "central/schema/revision/legacy_settings.hpp"

namespace tapline::setup {

namespace {

constexpr std::string_view last_switch_sql = R"sql(
SELECT to_char(finished_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), system_user_name FROM tapline.revision_log
WHERE lineage = 'sql_settings' AND revision_id = '*' ORDER BY log_id DESC LIMIT 1
)sql";

constexpr std::string_view other_search_path_sql =
    "SELECT 'search_path = ' || current_setting('search_path') WHERE current_schemas(false) <> "
    "'{public}'";

// $1 tables
constexpr std::string_view local_time_columns_sql = R"sql(
SELECT DISTINCT format('%s.%I', a.attrelid::regclass, a.attname)
FROM unnest($1::text[]) AS t JOIN pg_attribute a ON a.attrelid = to_regclass(t) JOIN pg_type y ON y.oid = a.atttypid
WHERE ARRAY[y.oid, y.typbasetype]::regtype[] && '{date,time,timestamp}' ORDER BY 1
)sql";

std::vector<std::string> find_local_time_columns(pg::Session& session, const bar::Rules& rules) {
    pg::ArrayBuilder tables = preflight::tables_written_by(session, rules);
    return pg::first_column(session.query(local_time_columns_sql, tables));
}

}  // namespace

SqlSettingsStatus read_sql_settings(pg::Session& session) {
    SqlSettingsStatus status;
    if (!level::has(session, level::Feature::revision_log)) {
        status.switched = true;
        return status;
    }
    for (const pg::Row row : session.run(last_switch_sql)) {
        pg::decode_into(row, status.switched_at, status.switched_by);
    }
    status.legacy_revisions = revision::legacy_revisions(session);
    status.switched = !status.switched_at.empty() && status.legacy_revisions.empty();
    if (status.switched) {
        return status;
    }
    const bar::Situation situation = bar::inspect_schema(session);
    const bar::Rules* rules = bar::readable(situation.rules, situation.schema);
    if (rules != nullptr) {
        status.legacy_rules = rules->keeps_utc ? rules->name : "";
        // Earlier rules may have left UTC in these columns.
        status.local_time_columns = find_local_time_columns(session, *rules);
    }
    if (!status.legacy_rules.empty() || !status.legacy_revisions.empty()) {
        status.differences = bar::differing_settings(session);
    }
    // Rules have always had the database's search path.
    if (!status.legacy_revisions.empty()) {
        for (const pg::Row row : session.run(other_search_path_sql)) {
            status.differences.emplace_back(row.text(0));
        }
    }
    return status;
}

void switch_sql_settings(const pg::ConnectOptions& connect) {
    const change::DatabaseLock no_change(connect);
    pg::Session session(connect);
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    revision::record_settings_switch(session);
    transaction.commit();
}

}  // namespace tapline::setup
