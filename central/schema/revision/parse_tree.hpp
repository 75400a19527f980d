// Parses SQL with PostgreSQL's own parser (libpg_query). Pure.
#pragma once

#include <memory>
#include <string>

#include <pg_query.h>

namespace tapline::revision {

/// The parse tree as JSON, or "" if the SQL has a syntax error.
[[nodiscard]] inline std::string parse_tree_json(const std::string& sql) {
    PgQueryParseResult result = pg_query_parse(sql.c_str());
    const std::unique_ptr<PgQueryParseResult, void (*)(PgQueryParseResult*)> freed(
        &result, [](PgQueryParseResult* parsed) { pg_query_free_parse_result(*parsed); }
    );
    return result.error == nullptr ? result.parse_tree : "";
}

}  // namespace tapline::revision
