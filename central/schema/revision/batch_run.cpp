#include "central/schema/revision/batch_run.hpp"

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"

namespace tapline::revision {

namespace {

// As SQL reads the names, else as they are written: a directive needn't quote them.
// The third and fourth columns are how SQL has to write them. From PostgreSQL 18 on, attnotnull is
// also true for a NOT NULL that is NOT VALID.
constexpr std::string_view key_type_sql = R"sql(
SELECT format_type(a.atttypid, a.atttypmod), a.attnotnull AND NOT EXISTS (
        SELECT FROM pg_constraint k
        WHERE k.conrelid = a.attrelid AND k.contype = 'n' AND k.conkey[1] = a.attnum AND NOT k.convalidated),
    t.relation::text, quote_ident(a.attname), (SELECT y.typcategory = 'D' FROM pg_type y WHERE y.oid = a.atttypid)
FROM (SELECT coalesce(to_regclass($1), to_regclass('"' || replace($1, '.', '"."') || '"')) AS relation) t
JOIN pg_attribute a ON a.attrelid = t.relation AND a.attname IN (lower($2), $2, (parse_ident($2))[1])
WHERE a.attnum > 0 AND NOT a.attisdropped
ORDER BY a.attname = lower($2) DESC LIMIT 1
)sql";

}  // namespace

BatchPages::BatchPages(pg::Session& session, const BatchStep& step, const Statement& statement)
    : session_(session) {
    const pg::Result found = session_.query(key_type_sql, step.table, step.key);
    if (found.empty() || !found[0].boolean(1)) {
        throw Error(
            ErrorKind::usage,
            "batch_key",
            fmt::format(
                "line {}: {}.{} {}",
                step.line,
                step.table,
                step.key,
                found.empty() ? "isn't in the database"
                              : "may be NULL, and the batch would skip such rows"
            ),
            "name a NOT NULL column with an index, preferably the primary key"
        );
    }
    const std::string type(found[0].text(0));
    const std::string table(found[0].text(2));
    const std::string key(found[0].text(3));
    // JSON prints times in ISO 8601. Other date styles abbreviate the zone, which is ambiguous.
    const std::string key_text =
        found[0].boolean(4) ? "to_json(" + key + ") #>> '{}'" : key + "::text";
    // A comment at the predicate's end must not swallow the bracket.
    where_ = fmt::format("(\n{}\n)", step.until);
    const auto page = [&](const std::string& behind) {
        return fmt::format(
            // Named, so that ORDER BY means the column and not its text.
            "SELECT {5} AS tapline_key FROM {1} WHERE {2}{3} ORDER BY {0} LIMIT {4}",
            key,
            table,
            where_,
            behind,
            step.rows,
            key_text
        );
    };
    first_page_sql_ = page("");
    next_page_sql_ = page(fmt::format(" AND {} > $1::{}", key, type));
    any_page_sql_ =
        fmt::format("SELECT {} FROM {} WHERE {} LIMIT {}", key_text, table, where_, step.rows);
    left_sql_ = fmt::format(
        "SELECT count(*) FROM {} WHERE {} = ANY($1::{}[]) AND {}", table, key, type, where_
    );
    count_sql_ = fmt::format("SELECT count(*) FROM {} WHERE {}", table, where_);
    statement_sql_ = sql::bind_keys(statement.text, "$1::" + type + "[]");
}

BatchPages::Page BatchPages::run(const std::string& after) {
    const pg::Result found = after.empty() || any_order_
                                 ? session_.query(any_order_ ? any_page_sql_ : first_page_sql_)
                                 : session_.query(next_page_sql_, after);
    Page page;
    pg::ArrayBuilder keys;
    for (const pg::Row row : found) {
        keys.text(row.text(0));
        page.last_key = any_order_ ? std::string_view() : row.text(0);
        ++page.rows;
    }
    if (page.rows == 0) {
        return page;
    }
    session_.query(statement_sql_, keys);
    const std::int64_t left = session_.query(left_sql_, keys)[0].integer(0);
    if (left > 0) {
        throw Error(
            ErrorKind::usage,
            "batch_stuck",
            fmt::format(
                "after the batch statement, {} of {} rows still match the condition {}",
                left,
                page.rows,
                where_.substr(2, where_.size() - 4)
            ),
            "the page was rolled back; the statement must make the condition false for every key "
            "it gets"
        );
    }
    return page;
}

std::int64_t BatchPages::remaining() {
    return session_.query(count_sql_)[0].integer(0);
}

}  // namespace tapline::revision
