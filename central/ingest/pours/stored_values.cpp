#include "central/ingest/pours/stored_values.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/text.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/settle/booking/column_value.hpp"
#include "central/ingest/settle/booking/copy_values.hpp"

namespace tapline::pours {

namespace {

constexpr std::string_view value_problems_sql = R"sql(
SELECT p.name, p.kind = 'misfit', p.pours, left(coalesce(v.added -> p.name, v.added)::text, 80),
    floor(extract(epoch FROM p.first_at))::bigint, floor(extract(epoch FROM p.last_at))::bigint
FROM tapline.value_problem p LEFT JOIN tapline.pour_value v ON v.pour_id = p.example_pour_id
WHERE p.kind = 'misfit' OR p.last_at > now() - interval '7 days' ORDER BY p.kind, p.name
)sql";

// $1 the last key of the previous page, $2 the page's size, $3 the values that the column needs, or
// none if it may need any, $4 whether it has a default, which can hide a misfit -> the page's last
// key, and each pour of the page whose column may lack its value
constexpr std::string_view empty_columns_sql = R"sql(
WITH page AS MATERIALIZED (SELECT pour_id, added FROM tapline.pour_value WHERE pour_id > $1 ORDER BY pour_id LIMIT $2)
SELECT (SELECT max(pour_id) FROM page), e.* FROM (SELECT) one LEFT JOIN (
    SELECT bar.id, v.pour_id, v.added FROM page v CROSS JOIN LATERAL (
        SELECT p.{id}::text AS id FROM {search} JOIN {table} p ON p.{id} = s.client_tx_id
        WHERE {has_key} AND (p.{column} IS NULL OR $4) LIMIT 1) bar
    WHERE cardinality($3::text[]) = 0 OR v.added ?| $3::text[]) e ON true
)sql";

// $1 the column, $2 its misfits, $3 an example, $4 when the count began. Settling may have counted
// more of them since, behind the page that was being read.
constexpr std::string_view store_misfits_sql = R"sql(
WITH fitting AS (DELETE FROM tapline.value_problem WHERE (name, kind) = ($1, 'misfit') AND $2::bigint = 0 AND last_at < $4::timestamptz)
INSERT INTO tapline.value_problem AS v (name, kind, pours, example_pour_id) SELECT $1, 'misfit', $2, $3 WHERE $2 > 0
ON CONFLICT (name, kind) DO UPDATE SET pours = excluded.pours, example_pour_id = excluded.example_pour_id
)sql";

std::string empty_columns_query(
    pg::Session& session, const bar::Rules& rules, const std::string& column
) {
    const std::string search = fmt::format("({}\n) AS s (pour_id, client_tx_id)", rules.search.sql);
    const sql::Write pours = bar::pour_insert(rules);
    return fmt::format(
        fmt::runtime(empty_columns_sql),
        fmt::arg("search", search),
        fmt::arg(
            "has_key",
            key_equals("s.pour_id", column_type(session, search, "s.pour_id"), "v.pour_id")
        ),
        fmt::arg("table", sql::quote(pours.table)),
        fmt::arg("id", sql::quote(pours.conflict_column)),
        fmt::arg("column", sql::quote(column))
    );
}

std::int64_t fill_one_column(
    pg::Session& session,
    const bar::Rules& rules,
    const std::string& column,
    const std::function<bool()>& stops
) {
    const std::string query = empty_columns_query(session, rules, column);
    const std::string began(session.run("SELECT now()")[0].text(0));
    const bool has_default = session.boolean(
        "SELECT atthasdef FROM pg_attribute WHERE attrelid = $1::regclass AND attname = $2",
        sql::quote(bar::pour_insert(rules).table),
        column
    );
    pg::ArrayBuilder needed;
    if (const auto source = bar::copied_value(rules.added_columns.at(column))) {
        needed.text(*source);
    }
    std::int64_t filled = 0;
    std::int64_t misfits = 0;
    std::string example;
    for (std::optional<std::string> after = ""; after;) {
        if (stops()) {
            return filled;
        }
        pg::Transaction transaction(session, "SET LOCAL lock_timeout = '10s'");
        std::ignore = bar::use_rules(session);
        std::vector<settle::PourValues> pours;
        for (const pg::Row row :
             session.query(query, std::string(*after), fill_page_rows, needed, has_default)) {
            after = row.optional_text(0);
            if (!row.is_null(1)) {
                pours.push_back(
                    {std::string(row.text(1)),
                     std::string(row.text(2)),
                     settle::parse_stored_values(row.text(3))}
                );
            }
        }
        const settle::CopyResult copied = settle::fill_column(session, rules, column, pours);
        transaction.commit();
        filled += copied.changed_pours;
        for (const auto& [name, pour_ids] : copied.misfits) {
            misfits += std::ssize(pour_ids);
            example = pour_ids.back();
        }
    }
    session.query(store_misfits_sql, column, misfits, example, began);
    return filled;
}

}  // namespace

std::vector<ValueProblem> read_value_problems(pg::Session& session, const bar::Rules& rules) {
    auto problems = pg::decode_all<ValueProblem>(session.run(value_problems_sql));
    std::erase_if(problems, [&rules](const ValueProblem& problem) {
        return problem.is_misfit ? !rules.added_columns.contains(problem.name)
                                 : rules.read_values.contains(problem.name);
    });
    return problems;
}

std::map<std::string, std::int64_t> fill_added_columns(
    pg::Session& session, const std::function<bool()>& stops
) {
    std::map<std::string, std::int64_t> filled;
    if (session.run("SELECT FROM tapline.pour_value LIMIT 1").empty()) {
        return filled;
    }
    bar::forget_rules();
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    for (const auto& [column, expression] : rules.added_columns) {
        filled[column] = rules.search.empty() ? 0 : fill_one_column(session, rules, column, stops);
    }
    return filled;
}

}  // namespace tapline::pours
