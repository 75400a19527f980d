#include "central/bar/schema_mark.hpp"

#include <fmt/format.h>

namespace tapline::bar {

namespace {

/// What to_regclass reads: an identifier in its own quotes, with its schema's or without, as a text
/// in quotes.
std::string quoted(const std::string& table) {
    std::string text = "'\"";
    for (const char c : table) {
        if (c == '.') {
            text += "\".\"";
        } else {
            text.append(c == '\'' || c == '"' ? 2 : 1, c);
        }
    }
    return text + "\"'";
}

}  // namespace

std::string schema_mark_sql(const std::vector<std::string>& tables) {
    std::string list;
    for (const std::string& table : tables) {
        list += fmt::format("{}to_regclass({})", list.empty() ? "" : ", ", quoted(table));
    }
    return fmt::format(
        "SELECT current_database() || coalesce(string_agg(' ' || c.oid || ':' || c.xmin || ':' ||"
        " (SELECT sum(a.xmin::text::bigint) FROM pg_attribute a"
        "  WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped), '' ORDER BY c.oid),"
        " '') FROM pg_class c WHERE c.oid = ANY (ARRAY[{}]::oid[])",
        list
    );
}

}  // namespace tapline::bar
