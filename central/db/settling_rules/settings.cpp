#include "central/db/settling_rules/settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/level/capabilities.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"

namespace tapline::bar {

namespace {

constexpr std::string_view find_switch_sql =
    "SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings' AND revision_id = '*' LIMIT 1";

// The place keeps the mark of a row that is edited. The digest keeps that of rules which a revision
// deletes and its downgrade inserts again.
constexpr std::string_view marked_rules_sql = R"sql(
SELECT r.name FROM tapline.settling_rules r JOIN tapline.revision_log l ON l.lineage = 'rules_settings'
    AND (l.revision_id = r.place::text OR l.digest = encode(sha256(convert_to(r.body, 'UTF8')), 'hex'))
)sql";

// UTC has many names, so a zone is judged by its offsets over a year.
constexpr std::string_view differing_settings_sql = R"sql(
SELECT s.name || ' = ' || s.reset_val FROM pg_settings s
WHERE CASE s.name WHEN 'DateStyle' THEN s.reset_val !~* '^ISO' WHEN 'bytea_output' THEN s.reset_val <> 'hex'
    WHEN 'TimeZone' THEN EXISTS (SELECT FROM generate_series(now(), now() + interval '1 year', interval '1 month') AS t
        WHERE t AT TIME ZONE s.reset_val <> t AT TIME ZONE 'UTC') END
ORDER BY s.name <> 'TimeZone', s.name
)sql";

// Cached plans, also those of triggers, hold literals that were read under the earlier settings.
constexpr std::string_view change_settings_sql =
    "SET tapline.keeps_utc = {}; DISCARD PLANS; SELECT {}";

constexpr std::string_view current_settings_sql =
    "SELECT current_setting('TimeZone'), current_setting('DateStyle'), "
    "current_setting('bytea_output')";

constexpr std::string_view restore_settings_sql = R"sql(
SELECT set_config('TimeZone', $1, true), set_config('DateStyle', $2, true), set_config('bytea_output', $3, true)
)sql";

}  // namespace

bool is_switched(pg::Session& session) {
    const level::Access log = level::access(session, "revision_log");
    if (log == level::Access::absent) {
        return true;
    }
    if (log == level::Access::usable) {
        return !session.run(find_switch_sql).empty();
    }
    if (differing_settings(session).empty()) {
        return true;
    }
    throw Error(
        ErrorKind::refused,
        "missing_grants",
        "this role may not read tapline.revision_log, which tells the time zone of the settling "
        "rules",
        "as the database's owner, repeat `tapline-central grants` for this role, or grant it "
        "SELECT on that table"
    );
}

std::string_view new_installation_sql() {
    return R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, duration_ms, system_user_name)
SELECT 'sql_settings', '*', 'stamp', 'done', '{}', 0, 'new installation'
WHERE NOT EXISTS (SELECT FROM tapline.revision_log WHERE lineage IN ('app', 'tapline', 'sql_settings')))sql";
}

std::string_view mark_new_rules_sql() {
    // A row that ON CONFLICT has updated has an xmax. Edited rules keep their settings.
    return R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, digest, heads_after, duration_ms, system_user_name)
SELECT 'rules_settings', r.place::text, 'stamp', 'done', encode(sha256(convert_to(r.body, 'UTF8')), 'hex'), '{}', 0, 'tapline-central'
FROM tapline.settling_rules r WHERE r.added_at = now() AND r.xmax = 0
    AND NOT EXISTS (SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings' AND revision_id = '*'))sql";
}

std::vector<std::string> differing_settings(pg::Session& session) {
    return pg::first_column(session.run(differing_settings_sql));
}

std::set<std::string> find_legacy_rules(
    pg::Session& session, const std::vector<StoredRules>& stored
) {
    std::set<std::string> legacy;
    if (is_switched(session)) {
        return legacy;
    }
    const auto marked =
        pg::first_column(stored.empty() ? pg::Result() : session.run(marked_rules_sql));
    for (const auto& [name, body] : stored) {
        // Inherited sections may add the zone's offset themselves. Built-in ones never do.
        if (!std::ranges::contains(marked, name) || legacy.contains(base_name(body))) {
            legacy.insert(name);
        }
    }
    for (const Rules& rules : built_in_rules()) {
        legacy.insert(rules.name);
    }
    return legacy;
}

std::string_view last_settings_sql() {
    // set_config with NULL gives the value that the session started with.
    return R"sql(last.keeps_utc, set_config('TimeZone', CASE WHEN last.keeps_utc THEN 'UTC' END, true),
    set_config('DateStyle', CASE WHEN last.keeps_utc THEN 'ISO, YMD' END, true),
    set_config('bytea_output', CASE WHEN last.keeps_utc THEN 'hex' END, true)
FROM (SELECT nullif(current_setting('tapline.keeps_utc', true), '')::boolean AS keeps_utc) AS last)sql";
}

void apply_settings(pg::Session& session, const Rules& rules) {
    TAPLINE_CHECK(session.in_transaction());
    const pg::Result last = session.run(fmt::format("SELECT {}", last_settings_sql()));
    if (last[0].is_null(0) || last[0].boolean(0) != rules.keeps_utc) {
        session.run(fmt::format(change_settings_sql, rules.keeps_utc, last_settings_sql()));
    }
}

void with_settings(pg::Session& session, const Rules& rules, const std::function<void()>& work) {
    if (!session.in_transaction()) {
        pg::Transaction transaction(session);
        apply_settings(session, rules);
        work();
        transaction.commit();
        return;
    }
    const pg::Result before = session.run(current_settings_sql);
    apply_settings(session, rules);
    work();
    session.query(restore_settings_sql, before[0].text(0), before[0].text(1), before[0].text(2));
}

}  // namespace tapline::bar
