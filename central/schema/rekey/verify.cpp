#include "central/schema/rekey/verify.hpp"

#include <algorithm>
#include <functional>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/schema/rekey/phases.hpp"
#include "central/schema/rekey/settling.hpp"
#include "common/counted.hpp"

namespace tapline::rekey {

namespace {

constexpr std::int64_t slice_blocks = 64;
constexpr std::int64_t repaired_blocks = 16;

constexpr const char* short_lock_sql = "SET LOCAL lock_timeout = '500ms'; ";
constexpr std::string_view blocks_sql =
    "SELECT pg_relation_size($1::regclass) / current_setting('block_size')::int";
// $1 table, $2 names. Even a validated key has orphans if rows were written with triggers off.
constexpr std::string_view orphan_tests_sql = R"sql(
SELECT quote_ident(k.conname), format('%s AND NOT EXISTS (SELECT FROM %s p WHERE %s)',
    string_agg(format('t.%I IS NOT NULL', a.attname), ' AND '), k.confrelid::regclass,
    string_agg(format('p.%I = t.%I', f.attname, a.attname), ' AND '))
FROM pg_constraint k CROSS JOIN unnest(k.conkey, k.confkey) u (n, m)
JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = u.n
JOIN pg_attribute f ON f.attrelid = k.confrelid AND f.attnum = u.m
WHERE k.conrelid = to_regclass($1) AND quote_ident(k.conname) = ANY ($2::text[]) GROUP BY k.conname, k.confrelid ORDER BY 1
)sql";
constexpr std::string_view checker_sql =
    "SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'plpgsql_check'";
// The states are: no such column, no such operator or function, wrong type.
constexpr std::string_view broken_functions_sql = R"sql(
WITH own AS MATERIALIZED (
    SELECT DISTINCT p.oid, coalesce(t.tgrelid, 0) AS relation, t.tgoldtable, t.tgnewtable
    FROM pg_proc p LEFT JOIN pg_trigger t ON t.tgfoid = p.oid
    WHERE p.prolang = (SELECT oid FROM pg_language WHERE lanname = 'plpgsql')
        AND p.pronamespace::regnamespace::text !~ '^(pg_|information_schema$|tapline$|tapline_rekey)'
        AND (p.prorettype <> 'trigger'::regtype OR t.oid IS NOT NULL))
SELECT DISTINCT own.oid::regprocedure::text, format('line %s: %s', c.lineno, c.message)
FROM own, {}.plpgsql_check_function_tb(own.oid::regprocedure, own.relation::regclass, fatal_errors => false,
    oldtable => own.tgoldtable, newtable => own.tgnewtable) c
WHERE c.level = 'error' AND c.sqlstate IN ('42703', '42883', '42804') ORDER BY 1, 2
)sql";
constexpr std::string_view remap_sql =
    "INSERT INTO {} SELECT t.{}, t.{} FROM {} t WHERE {} AND {} "
    "ON CONFLICT (old_id) DO UPDATE SET new_key = excluded.new_key";

std::string in_blocks(std::int64_t first, std::int64_t count) {
    return fmt::format("t.ctid >= '({},0)' AND t.ctid < '({},0)'", first, first + count);
}

class TableCheck {
  public:
    TableCheck(pg::Session& session, std::string table, std::vector<Remark>& findings)
        : session_(session), table_(std::move(table)), findings_(findings) {}

    void narrow_to(std::int64_t slice) {
        const std::int64_t older = session_.integer(blocks_sql, table_) / slice_blocks - 1;
        if (older > 0) {
            ranges_ = {
                in_blocks(slice % older * slice_blocks, slice_blocks),
                in_blocks(older * slice_blocks, 2 * slice_blocks)};
        }
    }

    /// The number of rows follows `what` in the message.
    void rows(const char* code, std::string_view where, const std::string& what) {
        std::int64_t count = 0;
        for (const std::string& range : ranges_) {
            const auto sql =
                fmt::format("SELECT count(*) FROM {} t WHERE {} AND ({})", table_, range, where);
            count += session_.integer(sql);
        }
        if (count > 0) {
            findings_.push_back({code, table_, what + " " + counted(count, "row")});
        }
    }

    void names(const char* code, const Names& unfit, const char* what) {
        for (const std::string& name : unfit) {
            findings_.push_back({code, table_, name + " " + what});
        }
    }

    void orphans(const Member& member) {
        pg::ArrayBuilder keys;
        for (const Twin& twin : member.twins) {
            keys.text(twin.old_name);
            keys.text(twin.new_name);
        }
        for (const pg::Row key : session_.query(orphan_tests_sql, table_, keys)) {
            rows(
                "orphans",
                key.text(1),
                fmt::format("the parent row that {} requires is missing for", key.text(0))
            );
        }
    }

    void pairs(const Position& position, const Member& member) {
        if (position.has_done(Stage::fill)) {
            rows("unfilled", is_unfilled(member), "a new column is NULL in");
        }
        for (const Pair& pair : member.pairs) {
            const std::string differs = position.conversion.is_mismatched(member, pair);
            if (position.conversion.is_uuid() && member.is_key(pair)) {
                rows(
                    "map_differs",
                    differs,
                    position.conversion.map(pair.key) + " has a missing or wrong entry for"
                );
            } else {
                rows(
                    "pair_differs",
                    differs,
                    fmt::format("{} doesn't match {} in", pair.new_column, pair.old_column)
                );
            }
        }
    }

    void parts(const Position& position, const Parts& found) {
        names("trigger_off", found.idle_triggers, "is a trigger that is missing or disabled");
        // A promotion replaces indexes and keys, and a runner may have begun one since we looked.
        if (position.half || position.running) {
            return;
        }
        if (position.has_done(Stage::indexes)) {
            names("invalid_index", found.unfit_indexes, "is an index that is missing or invalid");
        }
        if (position.has_done(Stage::dual)) {
            names(
                "unvalidated_key",
                found.unproven_keys,
                "is a foreign key that is missing or not validated"
            );
            names("nullable", found.nullable, "allows NULL although its old column doesn't");
        }
    }

  private:
    pg::Session& session_;
    std::string table_;
    std::vector<Remark>& findings_;
    Names ranges_{"true"};
};

void by_blocks(
    pg::Session& session,
    const std::string& table,
    const std::function<std::string(const std::string& range)>& statement
) {
    const std::int64_t blocks = session.integer(blocks_sql, table);
    for (std::int64_t first = 0; first < blocks; first += repaired_blocks) {
        session.run(short_lock_sql + statement(in_blocks(first, repaired_blocks)));
    }
}

/// The rules can use the new keys only in dual mode, and the maps are indexed by then.
std::vector<Translation> translations_at(pg::Session& session, const Position& position) {
    return position.has_done(Stage::indexes) ? receipt_translations(session, position.conversion)
                                             : std::vector<Translation>{};
}

}  // namespace

std::vector<Remark> broken_integrity(
    pg::Session& session, const Position& position, std::optional<std::int64_t> slice
) {
    std::vector<Remark> findings;
    for (const Member& member : position.conversion.members) {
        TableCheck check(session, member.name, findings);
        if (slice) {
            check.narrow_to(*slice);
        }
        check.orphans(member);
        if (position.has_done(Stage::contract)) {
            continue;
        }
        if (const Parts parts = parts_of(session, position.conversion, member); parts.has_columns) {
            check.parts(position, parts);
            check.pairs(position, member);
        } else if (position.has_done(Stage::expand)) {
            findings.push_back(
                {"column_missing", member.name, "a column of the conversion was dropped or renamed"}
            );
        }
    }
    return findings;
}

std::vector<Remark> untranslated_receipts(pg::Session& session, const Position& position) {
    std::vector<Remark> findings;
    for (const Translation& each : translations_at(session, position)) {
        TableCheck check(session, each.table, findings);
        check.rows(
            "receipts",
            each.value + " IS NOT NULL",
            each.column + " holds a type of key that the settling rules no longer use, in"
        );
    }
    return findings;
}

Verified verify(pg::Session& session, const Position& position) {
    Verified result{broken_integrity(session, position)};
    if (position.half && !position.running) {
        result.findings.push_back({"half_done", position.half->id, "this revision was interrupted"}
        );
    }
    std::ranges::move(
        untranslated_receipts(session, position), std::back_inserter(result.findings)
    );
    for (const std::string& schema : pg::first_column(session.run(checker_sql))) {
        result.functions_checked = true;
        for (const pg::Row row : session.run(fmt::format(broken_functions_sql, schema))) {
            result.findings.push_back(
                {"function", std::string(row.text(0)), std::string(row.text(1))}
            );
        }
    }
    return result;
}

bool is_repairable(const Remark& finding) {
    return std::ranges::contains(Names{"unfilled", "map_differs", "receipts"}, finding.code);
}

void repair_maps(pg::Session& session, const Conversion& conversion) {
    for (const Member& member : conversion.members) {
        if (conversion.is_uuid() && member.has_key &&
            parts_of(session, conversion, member).has_columns) {
            const Pair& key = member.pairs.front();
            const auto remap = [&](const std::string& range) {
                return fmt::format(
                    remap_sql,
                    conversion.map(key.key),
                    key.old_column,
                    key.new_column,
                    member.name,
                    range,
                    conversion.is_mismatched(member, key)
                );
            };
            by_blocks(session, member.name, remap);
            // Only one statement, with its one snapshot, finds the rows that were added or moved
            // meanwhile. They are few, so it locks few entries of the map.
            session.run(short_lock_sql + remap("true"));
        }
    }
}

void repair_rows(pg::Session& session, const Position& position) {
    const Conversion& conversion = position.conversion;
    const bool paired = position.has_done(Stage::expand) && !position.has_done(Stage::contract);
    if (paired) {
        repair_maps(session, conversion);  // first, because references are filled from the maps
    }
    for (const Member& member : conversion.members) {
        if (paired && position.has_done(Stage::fill)) {
            by_blocks(session, member.name, [&](const std::string& range) {
                return fill_statement(
                    conversion, member, range + " AND (" + is_unfilled(member) + ")"
                );
            });
        }
    }
    std::map<std::string, Names> values, needed;
    for (const auto& [table, column, value] : translations_at(session, position)) {
        values[table].push_back(fmt::format("{0} = coalesce({1}, t.{0})", column, value));
        needed[table].push_back(value);
    }
    for (const auto& [table, assignments] : values) {
        const std::string update = fmt::format(
            "UPDATE {} t SET {} WHERE coalesce({}) IS NOT NULL AND ",
            table,
            joined(assignments),
            joined(needed[table])
        );
        by_blocks(session, table, [&update](const std::string& range) { return update + range; });
    }
}

}  // namespace tapline::rekey
