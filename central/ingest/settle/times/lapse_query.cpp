#include "central/ingest/settle/times/lapse_query.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/history_triggers.hpp"

namespace tapline::settle {

namespace {

// $1 microseconds since 1970; {} is unrecorded_restore_sql. An open gap makes all times doubtful,
// because it may have lost a new card or a decision, and today's entries are out of date too.
constexpr std::string_view stored_lapses_sql = R"sql(
SELECT l.subject, coalesce(l.key, ''), coalesce((extract(epoch FROM l.from_at) * 1000000)::bigint, -9223372036854775807 - 1),
    coalesce((extract(epoch FROM l.until_at) * 1000000)::bigint, 9223372036854775807),
    (extract(epoch FROM l.entered_at) * 1000000)::bigint, l.names_new_key, false
FROM (
    SELECT subject, key, from_at, until_at, entered_at, names_new_key FROM tapline.lapse
    WHERE greatest(until_at, entered_at) >= to_timestamp($1::bigint / 1000000)
    UNION ALL
    SELECT unnest(ARRAY['cards', 'kegs', 'prices']), NULL, o.from_at, o.from_at + interval '1 minute', NULL, false FROM (
        SELECT CASE WHEN g.is_brief THEN g.lost_from END FROM tapline.gap g WHERE g.seen_at IS NULL
        UNION ALL
        SELECT NULL FROM ({}) r) o (from_at)) l
)sql";

// $1 subject, $2 key, $3 a time in microseconds since 1970 -> the period of the closed gap of that
// time
constexpr pg::Statement insert_contradiction{"settle_contradiction", R"sql(
INSERT INTO tapline.lapse (subject, key, from_at, until_at)
SELECT $1::text, nullif($2::text, ''), g.lost_from, g.seen_at FROM tapline.gap g
WHERE g.cause IN ('restore', 'device') AND to_timestamp($3::bigint / 1e6) BETWEEN g.lost_from AND g.seen_at
RETURNING (extract(epoch FROM from_at) * 1000000)::bigint, (extract(epoch FROM until_at) * 1000000)::bigint
)sql"};

}  // namespace

LapseQuery::LapseQuery(
    pg::Session& session, const bar::Rules& rules, std::int64_t since_us, bool has_late_pour
)
    : rules_(&rules), reads_triggers_(has_late_pour && rules.charges()) {
    static const std::string text = fmt::format(stored_lapses_sql, unrecorded_restore_sql);
    if (rules.charges()) {
        stored_ =
            pg::enqueue(session, {"settle_lapses", text}, std::max<std::int64_t>(since_us, 0));
    }
    if (reads_triggers_) {
        triggers_ = bar::queue_history_lapses(session);
    }
}

std::vector<Lapse> LapseQuery::get() const {
    auto lapses = pg::decode_all<Lapse>(stored_.get());
    if (!reads_triggers_) {
        return lapses;
    }
    for (const bar::HistoryLapse& lapse : bar::lapses_for_rules(triggers_.get(), *rules_)) {
        const Interval period{no_lower_bound, lapse.until_us.value_or(INT64_MAX)};
        lapses.push_back({.subject = lapse.subject, .period = period, .spares_live_pours = true});
    }
    return lapses;
}

std::vector<Lapse> store_contradictions(
    pg::Session& session, std::vector<Lapse> found, std::int64_t poured_us
) {
    std::vector<Lapse> stored;
    for (Lapse& lapse : found) {
        for (const pg::Row row :
             session.exec(insert_contradiction, lapse.subject, lapse.key, poured_us)) {
            lapse.period = pg::decode<Interval>(row);
            stored.push_back(lapse);
        }
    }
    return stored;
}

}  // namespace tapline::settle
