#include "central/db/settling_rules/schema_mark.hpp"

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

std::string schema_mark_sql(const std::vector<std::string>& tables) {
    std::string list;
    for (const std::string& table : tables) {
        std::vector<std::string> parts = split_at(table, '.');
        for (std::string& part : parts) {
            part = pg::quote_name(part);
        }
        const std::string literal = pg::quote_literal(joined(parts, "."));
        list += fmt::format("{}to_regclass({})", list.empty() ? "" : ", ", literal);
    }
    return fmt::format(
        "SELECT current_database() || ' ' || current_user"
        " || coalesce(string_agg(' ' || c.oid || ':' || c.xmin || ':' ||"
        " (SELECT sum(a.xmin::text::bigint) FROM pg_attribute a"
        "  WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped), '' ORDER BY c.oid),"
        " '') FROM pg_class c WHERE c.oid = ANY (ARRAY[{}]::oid[])",
        list
    );
}

}  // namespace tapline::bar
