#include "central/schema/revision/utc_mode.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

// $1 is '*' for the conversion. Releases 0.2.0 to 0.5.0 also wrote such a row for each revision
// that they began with the database's settings.
constexpr std::string_view find_mark_sql =
    "SELECT FROM tapline.revision_log WHERE lineage = 'sql_settings' AND revision_id = $1 LIMIT 1";

constexpr std::string_view record_conversion_sql = R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, duration_ms, system_user_name)
VALUES ('sql_settings', '*', 'stamp', 'done', '{}', 0, $1)
)sql";

// $1 the digest of the built-in revision, whose settings never change.
constexpr std::string_view applied_in_utc_sql = R"sql(
SELECT revision_id FROM tapline.revision_log
WHERE lineage IN ('app', 'sql_settings') AND outcome = 'done' AND revision_id <> 'base' AND digest IS DISTINCT FROM $1
GROUP BY revision_id HAVING every(lineage = 'app') AND (array_agg(action ORDER BY log_id DESC))[1] <> 'downgrade'
ORDER BY min(log_id)
)sql";

// $1 whether the search path counts. UTC has many names, so a zone is judged by its offsets.
constexpr std::string_view differing_settings_sql = R"sql(
SELECT s.name || ' = ' || s.reset_val FROM pg_settings s
WHERE CASE s.name WHEN 'DateStyle' THEN s.reset_val !~* '^ISO' WHEN 'bytea_output' THEN s.reset_val <> 'hex'
    WHEN 'search_path' THEN $1::boolean AND array_remove(current_schemas(false), 'tapline') <> '{public}'
    WHEN 'TimeZone' THEN EXISTS (SELECT FROM generate_series(now(), now() + interval '1 year', interval '1 month') AS t
        WHERE t AT TIME ZONE s.reset_val <> t AT TIME ZONE 'UTC') END
ORDER BY s.name <> 'TimeZone', s.name
)sql";

// What other roles get when they log in to this database.
constexpr std::string_view role_settings_sql = R"sql(
SELECT format('%s for the role %s', setting, setrole::regrole) FROM pg_db_role_setting, unnest(setconfig) AS setting
WHERE setrole <> 0 AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
    AND setting ~* '^(TimeZone|DateStyle|bytea_output)=(?!(Etc/)?UTC$|ISO|hex$)' ORDER BY 1
)sql";

// $1 tables
constexpr std::string_view local_time_columns_sql = R"sql(
SELECT DISTINCT format('%s.%I', a.attrelid::regclass, a.attname)
FROM unnest($1::text[]) AS t JOIN pg_attribute a ON a.attrelid = to_regclass(t) JOIN pg_type y ON y.oid = a.atttypid
WHERE ARRAY[y.oid, y.typbasetype]::regtype[] && '{date,time,timestamp}' ORDER BY 1
)sql";

std::vector<std::string> differing_settings(pg::Session& session, bool with_search_path) {
    return pg::first_column(session.query(differing_settings_sql, with_search_path));
}

/// Returns the settings that central's sessions may have, although this session doesn't show them.
std::vector<std::string> hidden_settings(pg::Session& session) {
    std::vector<std::string> settings = pg::first_column(session.run(role_settings_sql));
    for (const char* variable : {"PGTZ", "PGDATESTYLE", "PGOPTIONS"}) {
        if (!process_environment()(variable).value_or("").empty()) {
            settings.push_back(fmt::format("the settings that {} hides here", variable));
        }
    }
    return settings;
}

std::vector<std::string> half_done_in_utc(pg::Session& session) {
    std::vector<std::string> ids;
    for (const HalfDone& begun : HalfDoneLedger(session).all(LineageName::app)) {
        if (session.query(find_mark_sql, begun.id).empty()) {
            ids.push_back(begun.id);
        }
    }
    return ids;
}

std::vector<std::string> revisions_in_utc(pg::Session& session) {
    const LineageSet built_in = load_lineages({std::nullopt, LineageName::app});
    const std::string ours = digest(built_in.front().lineage.revisions().front());
    std::vector<std::string> ids = pg::first_column(session.query(applied_in_utc_sql, ours));
    for (const std::string& id : half_done_in_utc(session)) {
        if (!std::ranges::contains(ids, id)) {
            ids.push_back(id);
        }
    }
    return ids;
}

/// Lists the dates and times without a zone in the tables that the rules write, also by triggers.
std::string local_time_columns(pg::Session& session, const bar::Rules& rules) {
    sql::StatementInfo sections;
    for (const bar::SqlStatement* section : bar::sections_of(rules)) {
        sections.add(bar::analysis_of(*section));
    }
    sections = sql::EffectResolver(session).resolve(sections);
    pg::ArrayBuilder tables;
    for (const sql::Write& write : sections.writes) {
        tables.text(sql::quote(write.table));
    }
    return joined(pg::first_column(session.query(local_time_columns_sql, tables)));
}

std::string consequences_for_rules(pg::Session& session) {
    try {
        const bar::Situation situation = bar::inspect_schema(session);
        const bar::Rules* rules = bar::readable(situation.rules, situation.schema);
        if (rules == nullptr) {
            return {};
        }
        std::string text = fmt::format(
            "That applies to the settling rules {}, and to the triggers and defaults that they "
            "run.\n",
            rules->name
        );
        if (const std::string columns = local_time_columns(session, *rules); !columns.empty()) {
            text +=
                fmt::format("These columns without a time zone hold UTC so far: {}.\n", columns);
        }
        return text;
    } catch (const Error& error) {
        // Only a converted database takes the revision that repairs such rules.
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return "That applies to the settling rules, which can't be read at present.\n";
    }
}

std::string consequences_with(pg::Session& session, const std::vector<std::string>& hidden) {
    const std::vector<std::string> revisions = revisions_in_utc(session);
    // The rules have always had the database's search path.
    std::vector<std::string> settings = differing_settings(session, !revisions.empty());
    settings.append_range(hidden);
    std::string affected = hidden.empty() && differing_settings(session, false).empty()
                               ? ""
                               : consequences_for_rules(session);
    if (!settings.empty() && !revisions.empty()) {
        affected += fmt::format(
            "These revisions ran in UTC and in the schema public, but their downgrades and replays "
            "will not: {}.\n",
            joined(revisions)
        );
    }
    if (affected.empty()) {
        return {};
    }
    return fmt::format(
        "tapline 0.1.0 ran this database's SQL in UTC. From now on it runs with {}.\n{}"
        "docs/reference/sql-settings.md says what to check and how to repair it.\n",
        joined(settings, "; "),
        affected
    );
}

}  // namespace

bool keeps_utc(pg::Session& session) {
    return level::has(session, level::Feature::revision_log) &&
           session.query(find_mark_sql, "*").empty();
}

std::string utc_mode_consequences(pg::Session& session) {
    return keeps_utc(session) ? consequences_with(session, hidden_settings(session)) : "";
}

bool leaves_utc_mode(pg::Session& session) {
    return keeps_utc(session) && !consequences_with(session, {}).empty();
}

void end_utc_mode(pg::Session& session) {
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    if (!keeps_utc(session)) {
        return;
    }
    if (!session.boolean("SELECT pg_try_advisory_xact_lock($1)", runner_lock_key)) {
        throw Error(
            ErrorKind::refused,
            "runner_busy",
            "an upgrade of this database is running",
            "nothing was changed; wait for it to finish, then run this command again"
        );
    }
    const std::vector<std::string> begun = half_done_in_utc(session);
    if (!begun.empty() && !differing_settings(session, true).empty()) {
        throw Error(
            ErrorKind::refused,
            "half_done",
            fmt::format("this database is half way through {}, which began in UTC", begun.front()),
            "nothing was changed; first finish that revision in UTC. To do so, set PGTZ=UTC and "
            "PGOPTIONS='-c search_path=public -c DateStyle=ISO -c bytea_output=hex' for the "
            "command that resumes it"
        );
    }
    session.query(record_conversion_sql, who());
    transaction.commit();
}

void end_harmless_utc_mode(pg::Session& session) {
    if (keeps_utc(session) && utc_mode_consequences(session).empty()) {
        end_utc_mode(session);
    }
}

}  // namespace tapline::revision
