#include "central/db/settling_rules/history_triggers.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/history_sources.hpp"
#include "central/db/sql/text.hpp"

namespace tapline::bar {

namespace {

// Defines `state`, with a row for each history.
//
// A trigger is known by the function that it calls, because the bar may rename its tables or write
// its own triggers. Those of t0010_triggers must exist wherever their table does. The bar's own are
// missed only once they have been seen.
//
// A bar with visits may drop cards.guest_id, which then has nothing to record.
//
// A version is the xmin of a trigger's catalog row. It reveals that the trigger was disabled and
// enabled, or dropped and created, between two checks. A restore or a migration changes it too, so
// it counts only if the stored row is no copy and no revision has run since. pg_upgrade keeps the
// xmin of rows but creates the catalog anew, which that of a function reveals.
constexpr std::string_view history_state_sql = R"sql(
WITH history (prefix, subject, history) AS (
    VALUES ('card', 'cards', 'card_guest_history'), ('tap', 'kegs', 'tap_keg_history'), ('price', 'prices', 'price_history')),
found AS MATERIALIZED (
    SELECT t.oid, t.tgname, t.tgrelid, t.tgparentid, t.tgenabled, t.xmin::text AS version,
        string_to_array(encode(t.tgargs, 'escape'), '\000') AS arguments, substring(
        CASE p.proname WHEN 'record_history' THEN encode(t.tgargs, 'escape') ELSE p.proname END
        FROM '^(?:note_)?(card|tap|price)') AS prefix
    FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid
    WHERE NOT t.tgisinternal AND p.pronamespace = to_regnamespace('tapline')),
repair AS MATERIALIZED (
    SELECT f.prefix, format('ALTER TABLE %s.%I ENABLE TRIGGER %I;', c.relnamespace::regnamespace, c.relname, f.tgname) AS statement
    FROM found f JOIN pg_class c ON c.oid = f.tgrelid WHERE f.tgenabled NOT IN ('O', 'A')
    UNION ALL
    SELECT f.prefix, format('/* The trigger %I on %s reads the column %I, which is gone. Create it again with the new name. */',
        f.tgname, f.tgrelid::regclass, a.name)
    FROM found f, unnest(f.arguments[cardinality(f.arguments) - 2:cardinality(f.arguments) - 1]) AS a (name)
    WHERE NOT EXISTS (SELECT FROM pg_attribute c WHERE c.attrelid = f.tgrelid AND encode(textsend(c.attname::text), 'escape') = a.name)
        AND NOT (a.name = 'guest_id' AND to_regclass('public.visits') IS NOT NULL)
    UNION ALL
    SELECT b.prefix, format('CREATE TRIGGER %s AFTER %s ON %s FOR EACH ROW %sEXECUTE FUNCTION tapline.record_history(%s);',
        b.name, b.event, b.relation, CASE b.name WHEN 'tapline_note_tap_renamed'
            THEN 'WHEN (current_setting(''tapline.settling'', true) IS DISTINCT FROM ''on'') ' END, b.arguments)
    FROM (VALUES
        ('card', 'tapline_note_card_guest', 'UPDATE', 'public.cards', 'card_guest, card_uid, guest_id'),
        ('card', 'tapline_note_card_deleted', 'DELETE', 'public.cards', 'card_guest, card_uid, guest_id'),
        ('card', 'tapline_note_card_renamed', 'UPDATE', 'public.cards', 'card_key, card_uid, card_uid'),
        ('tap', 'tapline_note_tap_keg', 'UPDATE', 'public.taps', 'tap_keg, tap_id, keg_id'),
        ('tap', 'tapline_note_tap_deleted', 'DELETE', 'public.taps', 'tap_keg, tap_id, keg_id'),
        ('tap', 'tapline_note_tap_renamed', 'UPDATE', 'public.taps', 'tap_key, tap_id, tap_id'),
        ('price', 'tapline_note_price', 'UPDATE', 'public.beverages', 'price, beverage_id, sell_price_per_liter'))
        AS b (prefix, name, event, relation, arguments)
    JOIN pg_class c ON c.oid = to_regclass(b.relation) AND c.relkind IN ('r', 'p')
    WHERE NOT EXISTS (SELECT FROM found f WHERE f.tgrelid = c.oid AND f.tgname = b.name)
        AND NOT EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = 'own')),
state AS (
    SELECT h.*, n.versions, w.versions AS stored_versions, w.is_comparable, w.is_off AS was_off, w.unrecorded_until,
        coalesce((SELECT string_agg(statement, ' ' ORDER BY statement) FROM repair r WHERE r.prefix = h.prefix),
            CASE WHEN n.versions IS NULL THEN w.definitions END) AS repair,
        (w.is_off OR w.is_comparable AND NOT w.versions <@ n.versions) IS TRUE AS was_interrupted
    FROM history h
    CROSS JOIN LATERAL (SELECT array_agg(version ORDER BY oid) AS versions FROM found f
        WHERE f.prefix = h.prefix AND f.tgparentid = 0) n
    LEFT JOIN (
        SELECT subject, definitions, versions, is_off, unrecorded_until,
            xmin::text || ' ' || (SELECT xmin::text FROM pg_proc WHERE oid = to_regprocedure('tapline.note_return()')) = stored_by
            AND last_log_id = (SELECT coalesce(max(log_id), 0) FROM tapline.revision_log)
        FROM tapline.history_watch
    ) w (subject, definitions, versions, is_off, unrecorded_until, is_comparable) ON w.subject = h.subject)
)sql";

constexpr std::string_view select_lapses_sql = R"sql(
SELECT subject, history, repair, was_off IS TRUE, repair IS NULL AND versions IS NULL,
    CASE WHEN repair IS NULL AND versions IS NOT NULL AND NOT was_interrupted THEN (extract(epoch FROM unrecorded_until) * 1000000)::bigint END
FROM state WHERE repair IS NOT NULL OR versions IS NULL OR was_interrupted OR unrecorded_until IS NOT NULL ORDER BY subject
)sql";

// pg_get_triggerdef() may wait for a lock on the bar's table, so it runs only after a change.
constexpr std::string_view store_lapses_sql = R"sql(
INSERT INTO tapline.history_watch AS w (subject, definitions, versions, is_off, unrecorded_until, stored_by, last_log_id)
SELECT s.subject, (SELECT string_agg(pg_get_triggerdef(f.oid) || ';', ' ' ORDER BY f.oid) FROM found f
        WHERE f.prefix = s.prefix AND f.tgparentid = 0),
    s.versions, s.repair IS NOT NULL, CASE WHEN s.repair IS NOT NULL OR s.was_interrupted THEN clock_timestamp() END,
    pg_current_xact_id()::xid::text || ' ' || (SELECT xmin::text FROM pg_proc WHERE oid = to_regprocedure('tapline.note_return()')),
    (SELECT coalesce(max(log_id), 0) FROM tapline.revision_log)
FROM state s
WHERE (s.versions IS NOT NULL OR s.repair IS NOT NULL)
    AND (s.versions, s.repair IS NOT NULL, true) IS DISTINCT FROM (s.stored_versions, s.was_off, s.is_comparable)
ON CONFLICT (subject) DO UPDATE SET definitions = coalesce(excluded.definitions, w.definitions), versions = excluded.versions,
    is_off = excluded.is_off, unrecorded_until = greatest(w.unrecorded_until, excluded.unrecorded_until),
    stored_by = excluded.stored_by, last_log_id = excluded.last_log_id
)sql";

// $1 table, $2 key, $3 column. Gives the column's type, and whether a trigger records it. The key
// must be unique and the column no primary key, or the key is what changes: a keg that names its
// tap.
constexpr std::string_view find_source_sql = R"sql(
SELECT format_type(c.atttypid, NULL), EXISTS (
    SELECT FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid AND p.pronamespace = to_regnamespace('tapline')
    WHERE t.tgrelid = c.attrelid AND position(textsend($2::text) || '\x00' || textsend($3::text) || '\x00' IN t.tgargs) > 0)
FROM pg_attribute c JOIN pg_attribute k ON k.attrelid = c.attrelid AND k.attname = $2::text
WHERE c.attrelid = to_regclass($1::text) AND c.attname = $3::text
    AND EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.attrelid AND i.indisunique AND i.indnkeyatts = 1 AND i.indkey[0] = k.attnum)
    AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.attrelid AND i.indisprimary AND c.attnum = ANY (i.indkey))
)sql";

// $1 table, $2 key, $3 column, $4 subject. Only a bar with tables of its own has these functions.
constexpr std::string_view create_trigger_sql = R"sql(
SELECT format('CREATE OR REPLACE TRIGGER tapline_history_of_%6$s AFTER UPDATE OR DELETE ON %2$s FOR EACH ROW %5$sEXECUTE FUNCTION tapline.%1$s(%3$L, %4$L)',
    CASE $4::text WHEN 'cards' THEN 'note_card_guest' WHEN 'kegs' THEN 'note_tap_keg' ELSE 'note_price' END, $1::text, $2::text, $3::text,
    CASE $4::text WHEN 'cards' THEN 'WHEN (current_setting(''tapline.settling'', true) IS DISTINCT FROM ''on'') ' END, $4::text)
FROM tapline.setting WHERE key = 'tables' AND value = 'own'
)sql";

// $1 table, $2 column
constexpr std::string_view create_link_trigger_sql = R"sql(
SELECT format('CREATE OR REPLACE TRIGGER tapline_history_of_beers AFTER UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION tapline.end_price_history(%L)', $1::text, $2::text)
)sql";

// A bar that has had no pour yet begins with its history, as one with the built-in tables does.
constexpr std::string_view begin_history_sql = R"sql(
UPDATE tapline.history_watch SET unrecorded_until = clock_timestamp()
WHERE subject = $1::text AND EXISTS (SELECT FROM tapline.cursor WHERE cursor > 0)
)sql";

pg::Result find_source(pg::Session& session, const HistorySource& source) {
    return source.column.empty()
               ? pg::Result()
               : session.query(
                     find_source_sql, sql::quote(source.table), source.key, source.column
                 );
}

}  // namespace

pg::Pending queue_history_lapses(pg::Session& session) {
    static const std::string text = std::string(history_state_sql).append(select_lapses_sql);
    return pg::enqueue(session, {"history_lapses", text});
}

std::vector<HistoryLapse> lapses_for_rules(const pg::Result& found, const Rules& rules) {
    auto lapses = pg::decode_all<HistoryLapse>(found);
    std::erase_if(lapses, [&rules](const HistoryLapse& lapse) {
        return !rules.charges() || std::ranges::contains(rules.needs_no_history, lapse.subject) ||
               !analysis_of(rules.facts).reads.contains({"tapline", lapse.table});
    });
    for (const std::string& subject : rules.unread_histories) {
        lapses.push_back({subject, history_table(subject), "", true, true, std::nullopt});
    }
    return lapses;
}

void store_history_lapses(pg::Session& session) {
    session.run(std::string(history_state_sql).append(store_lapses_sql));
}

void read_recorded_histories(pg::Session& session, Rules& rules) {
    for (const HistorySource& source : unread_histories(rules)) {
        if (const pg::Result found = find_source(session, source);
            !found.empty() && found[0].boolean(1)) {
            read_history(rules, source, std::string(found[0].text(0)));
        } else {
            rules.unread_histories.push_back(source.subject);
        }
    }
}

std::vector<AddedHistory> add_history_triggers(pg::Session& session, const Rules& rules) {
    std::vector<AddedHistory> added;
    for (const HistorySource& source : unread_histories(rules)) {
        const pg::Result create = find_source(session, source).empty()
                                      ? pg::Result()
                                      : session.query(
                                            create_trigger_sql,
                                            sql::quote(source.table),
                                            source.key,
                                            source.column,
                                            source.subject
                                        );
        added.push_back(
            {source.subject, create.empty() ? "" : source.table.text() + "." + source.column}
        );
        if (!create.empty()) {
            session.run(create[0].text(0));
            if (!source.link_column.empty()) {
                session.run(session.text(
                    create_link_trigger_sql, sql::quote(source.link_table), source.link_column
                ));
            }
            store_history_lapses(session);
            session.query(begin_history_sql, source.subject);
        }
    }
    return added;
}

}  // namespace tapline::bar
