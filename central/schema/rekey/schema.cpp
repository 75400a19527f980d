#include "central/schema/rekey/schema.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/settling.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::rekey {

namespace {

constexpr std::string_view tables_sql = R"sql(
SELECT c.oid::regclass, CASE WHEN c.reltuples > 0 THEN c.reltuples::bigint ELSE pg_stat_get_live_tuples(c.oid) END,
    pg_relation_size(c.oid),
    CASE WHEN c.relkind = 'p' OR c.relispartition THEN 'is partitioned, so PostgreSQL can''t build its indexes concurrently'
        WHEN EXISTS (SELECT FROM pg_inherits WHERE c.oid IN (inhrelid, inhparent)) THEN 'has a parent or child table (INHERITS)'
        WHEN c.reloftype <> 0 THEN 'was created from a type (CREATE TABLE OF), so no column can be added'
        WHEN EXISTS (SELECT FROM pg_type t JOIN pg_attribute a ON a.atttypid IN (t.oid, t.typarray)
                JOIN pg_class o ON o.oid = a.attrelid WHERE t.oid = c.reltype AND o.relkind <> 'v')
            THEN 'is the type of a column, whose stored rows would lose their keys at the contract'
        WHEN c.relforcerowsecurity THEN 'has FORCE ROW LEVEL SECURITY, which would hide rows from the fill phase'
        WHEN EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid) THEN 'has a rewrite rule, which could redirect the updates of the fill phase'
        WHEN c.relreplident = 'i' THEN 'has an index as its replica identity'
        WHEN c.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index
                WHERE indrelid = c.oid AND indisprimary AND c.relreplident = 'd')
            AND EXISTS (SELECT FROM pg_publication_tables JOIN pg_publication USING (pubname)
                WHERE pubupdate AND schemaname = n.nspname AND tablename = c.relname)
            THEN 'is published without a replica identity, so the fill phase can''t update its rows'
        WHEN EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND NOT indisvalid) THEN 'has an invalid index; drop that index first'
        WHEN c.oid::regclass::text ~ '[[:cntrl:]]' THEN 'has a control character in its name' END,
    (SELECT quote_ident(a.attname) FROM pg_index i JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = i.indkey[0]
        WHERE i.indrelid = c.oid AND a.attnotnull AND i.indpred IS NULL
            AND NOT EXISTS (SELECT FROM pg_constraint k
                WHERE k.conrelid = c.oid AND k.contype = 'n' AND k.conkey[1] = a.attnum AND NOT k.convalidated)
            AND pg_index_column_has_property(i.indexrelid, 1, 'orderable')
        ORDER BY i.indisunique AND i.indnkeyatts = 1 DESC, i.indisprimary DESC, a.attnum LIMIT 1),
    EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & 3 = 3),
    EXISTS (SELECT FROM pg_publication_tables WHERE schemaname = n.nspname AND tablename = c.relname)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND n.nspname !~ '^(pg_|information_schema$|tapline$|tapline_rekey\d+$)'
    AND c.relname <> 'alembic_version'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
)sql";

constexpr std::string_view columns_sql = R"sql(
SELECT a.attrelid::regclass, quote_ident(a.attname), format_type(a.atttypid, NULL), a.attnotnull,
    a.atthasdef OR a.attidentity <> '',
    coalesce(CASE WHEN a.attgenerated <> '' THEN 'is a generated column'
            WHEN EXISTS (SELECT FROM pg_publication_rel r JOIN pg_index i ON i.indrelid = r.prrelid AND i.indisprimary
                    WHERE r.prrelid = a.attrelid AND a.attnum = ANY (i.indkey)
                        AND coalesce(to_jsonb(r) ->> 'prattrs', to_jsonb(r) ->> 'prqual') IS NOT NULL)
                THEN 'is in the primary key of a table that is published with a column list or a row filter, '
                    'so every UPDATE would fail once the primary key has moved; publish the whole table'
            WHEN a.attname ~ '[[:cntrl:]]' THEN 'has a control character in its name' END,
        (SELECT min(format('is in the UPDATE OF list of the trigger %I, which would miss writes to the new column; '
            'give the trigger a WHEN condition instead', tgname)) FROM pg_trigger WHERE tgrelid = a.attrelid AND a.attnum = ANY (tgattr)),
        (SELECT min(CASE WHEN to_jsonb(k) @> '{"conperiod": true}'
                    THEN format('is in the temporal key %I, which can''t be converted', k.conname)
                WHEN k.contype = 'f' AND to_jsonb(k) @> '{"conenforced": false}'
                    THEN format('is in the foreign key %I, which has to be enforced first', k.conname)
                WHEN k.contype = 'n' AND NOT k.convalidated
                    THEN format('has the NOT NULL constraint %I, which has to be validated first', k.conname)
                WHEN k.contype = 'f' AND NOT k.convalidated
                    THEN format('is in the foreign key %I, which has to be validated first', k.conname)
                WHEN 'd' IN (k.confdeltype, k.confupdtype) THEN format('is in the foreign key %I, whose action SET DEFAULT isn''t supported', k.conname)
                WHEN k.contype IN ('p', 'u') AND k.condeferrable THEN format('is in the deferrable key %I, which can''t be converted', k.conname) END)
            FROM pg_constraint k
            WHERE k.conrelid = a.attrelid AND a.attnum = ANY (k.conkey)))
FROM pg_attribute a WHERE a.attrelid = ANY ($1::regclass[]) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum
)sql";

constexpr std::string_view indexes_sql = R"sql(
SELECT i.indrelid::regclass, quote_ident(c.relname), k.contype, i.indisunique,
    (SELECT string_agg(pg_get_indexdef(c.oid, n, false), ',' ORDER BY n) FROM generate_series(1, i.indnkeyatts) n),
    pg_get_indexdef(c.oid),
    concat(format(' COMMENT ON CONSTRAINT %I ON %s IS ', c.relname, i.indrelid::regclass)
            || quote_literal(obj_description(k.oid, 'pg_constraint')) || ';',
        format(' COMMENT ON INDEX %s IS ', c.oid::regclass) || quote_literal(obj_description(c.oid, 'pg_class')) || ';',
        CASE WHEN i.indisclustered THEN format(' ALTER TABLE %s CLUSTER ON %I;', i.indrelid::regclass, c.relname) END),
    (SELECT quote_ident(spcname) FROM pg_tablespace WHERE oid = c.reltablespace)
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
LEFT JOIN pg_constraint k ON k.conindid = c.oid AND k.contype IN ('p', 'u')
WHERE i.indrelid = ANY ($1::regclass[]) AND NOT i.indisexclusion ORDER BY c.relname
)sql";

// Foreign keys act in the order of their triggers' names, which is the order of their creation. It
// decides whether a cascade removes a row before another key objects to it, so the copies keep it.
constexpr std::string_view references_sql = R"sql(
SELECT k.conrelid::regclass, quote_ident(k.conname), l.own, k.confrelid::regclass, l.theirs,
    substr(pg_get_constraintdef(k.oid),
        1 + length(format('FOREIGN KEY (%s) REFERENCES %s(%s)', l.own, k.confrelid::regclass, l.theirs))),
    format(' COMMENT ON CONSTRAINT %I ON %s IS ', k.conname, k.conrelid::regclass)
        || quote_literal(obj_description(k.oid, 'pg_constraint')) || ';',
    k.condeferrable AND NOT k.condeferred, k.confdeltype <> 'a' OR k.confupdtype <> 'a'
FROM pg_constraint k, LATERAL (
    SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY place), string_agg(quote_ident(f.attname), ', ' ORDER BY place)
    FROM unnest(k.conkey, k.confkey) WITH ORDINALITY u (n, m, place)
    JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n
    JOIN pg_attribute f ON f.attrelid = k.confrelid AND f.attnum = u.m) l (own, theirs)
WHERE k.contype = 'f' AND k.conrelid = ANY ($1::regclass[])
ORDER BY (SELECT min(tgname) FROM pg_trigger WHERE tgconstraint = k.oid), k.conname
)sql";

// Bits of tgtype: 1 for each row, 2 before, 16 update. A constraint trigger can't be replaced, and
// a BEFORE STATEMENT trigger fires before the fill can mark its transaction.
constexpr std::string_view update_triggers_sql = R"sql(
SELECT tgrelid::regclass, quote_ident(tgname), pg_get_triggerdef(oid), tgconstraint = 0 AND tgenabled = 'O' AND tgtype & 3 <> 2
FROM pg_trigger WHERE tgrelid = ANY ($1::regclass[]) AND NOT tgisinternal AND tgenabled IN ('O', 'A')
    AND tgtype & 16 <> 0 AND tgattr::text = '' ORDER BY tgname
)sql";

// PostgreSQL tests such a check on every row that an UPDATE writes, whichever column it sets.
constexpr std::string_view unproven_checks_sql = R"sql(
SELECT conrelid::regclass, quote_ident(conname) FROM pg_constraint k
WHERE conrelid = ANY ($1::regclass[]) AND contype IN ('c', 'n') AND NOT convalidated
    AND NOT to_jsonb(k) @> '{"conenforced": false}' ORDER BY conname
)sql";

constexpr std::string_view grouped_by_sql = R"sql(
SELECT DISTINCT k.conrelid::regclass, pg_describe_object(d.classid, d.objid, 0)
FROM pg_constraint k JOIN pg_depend d ON d.refclassid = 'pg_constraint'::regclass AND d.refobjid = k.oid AND d.deptype = 'n'
WHERE k.conrelid = ANY ($1::regclass[]) AND k.contype = 'p' ORDER BY 2
)sql";

constexpr std::string_view ossp_sql =
    "SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'uuid-ossp'";

struct ColumnRow {
    std::string table;
    Column column;
};

struct IndexRow {
    std::string table;
    std::string name;
    std::string constraint_type;
    bool is_unique = false;
    std::string columns;
    std::string definition;
    std::string extras;
    std::string tablespace;
};

struct ForeignKeyRow {
    std::string table;
    std::string name;
    std::string columns;
    std::string parent;
    std::string parent_columns;
    std::string actions;
    std::string extras;
    bool deferred_on_request = false;
    bool has_action = false;
};

void read_parts(pg::Session& session, pg::ArrayBuilder& names, Schema& schema) {
    for (const auto& row : pg::decode_all<ColumnRow>(session.query(columns_sql, names))) {
        schema.tables[row.table].columns.push_back(row.column);
    }
    for (const auto& row : pg::decode_all<IndexRow>(session.query(indexes_sql, names))) {
        const auto kind = row.constraint_type == "p"   ? Twin::Kind::primary
                          : row.constraint_type == "u" ? Twin::Kind::unique
                                                       : Twin::Kind::index;
        schema.tables[row.table].indexes.push_back(
            {row.name,
             kind,
             row.is_unique,
             names_in(row.columns),
             index_body(row.definition),
             row.extras,
             row.tablespace}
        );
    }
    for (const auto& row : pg::decode_all<ForeignKeyRow>(session.query(references_sql, names))) {
        schema.tables[row.table].references.push_back(
            {row.name,
             names_in(row.columns),
             row.parent,
             names_in(row.parent_columns),
             row.actions,
             row.extras,
             row.deferred_on_request,
             row.has_action}
        );
    }
    const auto text = [](const pg::Row& row, int at) { return std::string(row.text(at)); };
    const auto table = [&](const pg::Row& row) -> Table& { return schema.tables[text(row, 0)]; };
    for (const pg::Row row : session.query(update_triggers_sql, names)) {
        if (row.boolean(3)) {
            table(row).update_triggers.push_back(text(row, 2));
        } else {
            table(row).loud_triggers.push_back(text(row, 1));
        }
    }
    for (const pg::Row row : session.query(unproven_checks_sql, names)) {
        table(row).unproven_checks.push_back(text(row, 1));
    }
    for (const pg::Row row : session.query(grouped_by_sql, names)) {
        table(row).grouped_by.push_back(text(row, 1));
    }
}

}  // namespace

const Column* Table::column(const std::string& name) const {
    const auto found = std::ranges::find(columns, name, &Column::name);
    return found == columns.end() ? nullptr : &*found;
}

const Index* Table::primary() const {
    const auto found = std::ranges::find(indexes, Twin::Kind::primary, &Index::kind);
    return found == indexes.end() ? nullptr : &*found;
}

Schema read_schema(pg::Session& session) {
    Schema schema;
    schema.on_the_wire = columns_on_the_wire(session);
    // With this path PostgreSQL prints every name with its schema.
    const pg::Transaction one_moment(
        session,
        "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY; "
        "SET LOCAL search_path = pg_catalog; SET LOCAL lock_timeout = '10s'; SET LOCAL jit = off"
    );
    pg::ArrayBuilder names;
    for (const pg::Row row : session.run(tables_sql)) {
        std::string name;
        Table table;
        pg::decode_into(
            row,
            name,
            table.rows,
            table.bytes,
            table.obstacle,
            table.page_key,
            table.has_before_triggers,
            table.is_published
        );
        names.text(name);
        schema.tables[name] = std::move(table);
    }
    read_parts(session, names, schema);
    schema.ossp_schema = joined(pg::first_column(session.run(ossp_sql)));
    return schema;
}

std::string find_table(const Schema& schema, const std::string& typed) {
    for (const std::string& name :
         {typed, "public." + typed, "public." + draft::identifier(typed)}) {
        if (schema.tables.contains(name)) {
            return name;
        }
    }
    throw Error(
        ErrorKind::usage,
        "unknown_table",
        fmt::format("the bar has no table {}", printable(typed)),
        "`tapline-central rekey plan` lists the tables with integer keys; spell the name as in "
        "that list"
    );
}

}  // namespace tapline::rekey
