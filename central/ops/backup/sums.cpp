#include "central/ops/backup/sums.hpp"

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"

namespace tapline::backup {

namespace {

// Names come quoted from the server. A table of an extension has its rows dumped only where the
// extension says so (pg_extension.extconfig). Columns in the order of their names: a restored child
// table has its own order. The last column: a value of such a type is a number of this very
// database (an enum's label, a table), which only its text tells elsewhere.
constexpr std::string_view tables_sql = R"sql(
SELECT format('%I.%I', n.nspname, c.relname),
    coalesce(string_agg('t.' || quote_ident(a.attname), ', ' ORDER BY a.attname), ''),
    coalesce(bool_or(t.typtype IN ('e', 'c', 'r', 'm', 'd') OR t.typname ~ '^_?reg' OR e.typtype IN ('e', 'c', 'r', 'm', 'd')), false),
    -- A standby has no rows of it, and pg_dump takes none there.
    c.relpersistence = 'u' AND pg_is_in_recovery()
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated <> 'v'
LEFT JOIN pg_type t ON t.oid = a.atttypid
LEFT JOIN pg_type e ON e.oid = t.typelem AND t.typcategory = 'A'
WHERE c.relkind = 'r' AND c.relpersistence <> 't' AND c.oid <> ALL ($1::oid[])
    AND n.nspname <> 'information_schema' AND n.nspname !~ '^pg_'
    AND NOT EXISTS (SELECT 1 FROM pg_depend d WHERE d.classid = 'pg_class'::regclass
        AND d.objid = c.oid AND d.deptype = 'e')
GROUP BY 1, c.oid
ORDER BY 1
)sql";
/// What a database may set for itself and a restored one doesn't have yet.
constexpr std::string_view text_settings_sql =
    "SET LOCAL search_path = pg_catalog; SET LOCAL timezone = 'UTC'; SET LOCAL datestyle = 'ISO'; "
    "SET LOCAL intervalstyle = 'postgres'; SET LOCAL extra_float_digits = 1; "
    "SET LOCAL bytea_output = 'hex'; SET LOCAL xmloption = 'content'";
/// A type without a hash function of its own (json, xml, point …).
constexpr std::string_view undefined_function = "42883";

pg::Result sum_of(
    pg::Session& session, const std::string& table, const std::string& columns, bool as_text
) {
    constexpr std::string_view sum = "SELECT count(*), coalesce(sum({}), 0) FROM ONLY {} AS t";
    if (!as_text) {
        try {
            pg::Savepoint savepoint(session);
            pg::Result result = session.run(
                fmt::format(sum, fmt::format("hash_record_extended(ROW({}), 0)", columns), table)
            );
            savepoint.release();
            return result;
        } catch (const Error& error) {
            if (error.sqlstate() != undefined_function) {
                throw;
            }
        }
    }
    return session.run(
        fmt::format(sum, fmt::format("hashtextextended(ROW({})::text, 0)", columns), table)
    );
}

}  // namespace

TableSums read_sums(
    pg::Session& session, const std::function<bool(const std::string& table)>& wanted
) {
    TableSums sums;
    session.run(text_settings_sql);
    const pg::Result tables = session.query(tables_sql, pg::read_exclusions(session).relations);
    for (const pg::Row table : tables) {
        const std::string name(table.text(0));
        if (wanted && !wanted(name)) {
            continue;
        }
        if (table.boolean(3)) {
            sums[name] = {0, "0"};
            continue;
        }
        const pg::Result result =
            sum_of(session, name, std::string(table.text(1)), table.boolean(2));
        const pg::Row row = result[0];
        sums[name] = {row.integer(0), std::string(row.text(1))};
    }
    return sums;
}

std::vector<std::string> differences(
    const TableSums& expected, const TableSums& found, bool hashes
) {
    std::vector<std::string> lines;
    for (const auto& [name, sum] : expected) {
        const auto other = found.find(name);
        if (other == found.end()) {
            lines.push_back(fmt::format("{}: the table is missing", name));
        } else if (other->second.rows != sum.rows) {
            lines.push_back(fmt::format(
                "{}: {} expected, {} there",
                name,
                counted(sum.rows, "row was", "rows were"),
                counted(other->second.rows, "is", "are")
            ));
        } else if (hashes && other->second.hash != sum.hash) {
            lines.push_back(fmt::format(
                "{}: {} in both, but their values differ", name, counted(sum.rows, "row")
            ));
        }
    }
    for (const auto& [name, sum] : found) {
        if (!expected.contains(name)) {
            lines.push_back(fmt::format("{}: the table wasn't expected", name));
        }
    }
    return lines;
}

}  // namespace tapline::backup
