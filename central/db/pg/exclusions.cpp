#include "central/db/pg/exclusions.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

namespace {

constexpr const char* exclude_variable = "tapline.exclude";

constexpr std::string_view excludable_kinds[] = {
    "schema",
    "table",
    "view",
    "materialized view",
    "foreign table",
    "sequence",
    "type",
    "function",
    "procedure",
    "trigger",
    "event trigger",
    "extension",
    "publication",
    "default privileges of"};

// $1 LIKE patterns. `named` has what can be excluded by itself, and `excluded` adds all its parts.
constexpr std::string_view excluded_objects_sql = R"sql(
WITH RECURSIVE candidate (classid, objid, owner, namespace) AS (
    SELECT tableoid, oid, nspowner, oid FROM pg_namespace
    UNION ALL SELECT tableoid, oid, relowner, relnamespace FROM pg_class c WHERE relkind IN ('r', 'p', 'v', 'm', 'f')
        OR relkind = 'S' AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = c.tableoid AND d.objid = c.oid AND d.refobjsubid > 0)
    UNION ALL SELECT tableoid, oid, typowner, typnamespace FROM pg_type
    UNION ALL SELECT tableoid, oid, proowner, pronamespace FROM pg_proc WHERE prokind IN ('f', 'p')
    UNION ALL SELECT tableoid, oid, NULL, NULL FROM pg_trigger
    UNION ALL SELECT tableoid, oid, evtowner, NULL FROM pg_event_trigger
    UNION ALL SELECT tableoid, oid, extowner, extnamespace FROM pg_extension
    UNION ALL SELECT tableoid, oid, pubowner, NULL FROM pg_publication
    UNION ALL SELECT tableoid, oid, defaclrole, defaclnamespace FROM pg_default_acl
), named AS MATERIALIZED (
    SELECT c.*, i.type || ' ' || i.identity AS full_name,
        CASE WHEN c.classid = 'pg_default_acl'::regclass THEN 'default privileges of ' || c.owner::regrole
            ELSE i.type || regexp_replace(' ' || i.identity, '([ (,])(public|pg_catalog)[.]', E'\\1', 'g') END AS name
    FROM (SELECT * FROM candidate c WHERE objid >= 16384 AND NOT EXISTS (
            SELECT FROM pg_depend d WHERE (d.classid, d.objid, d.objsubid) = (c.classid, c.objid, 0) AND d.deptype IN ('i', 'e'))
        AND NOT EXISTS (SELECT FROM pg_namespace n WHERE n.oid = c.namespace AND n.nspname ~ '^pg_(toast|temp)')
        OFFSET 0) c, pg_identify_object(c.classid, c.objid, 0) i
), matched AS (
    SELECT * FROM named WHERE name LIKE ANY ($1::text[]) OR full_name LIKE ANY ($1::text[])
), excluded AS (
    SELECT classid, objid FROM matched
    UNION SELECT d.classid, d.objid FROM excluded x JOIN pg_depend d ON (d.refclassid, d.refobjid) = (x.classid, x.objid)
    WHERE d.deptype <> 'n' OR x.classid = 'pg_namespace'::regclass
)
)sql";

constexpr std::string_view exclusions_sql = R"sql(
SELECT (SELECT string_agg(DISTINCT name, E'\n') FROM matched), coalesce(array_agg(classid), '{}'),
    coalesce(array_agg(objid), '{}'), coalesce(array_agg(objid) FILTER (WHERE classid = 'pg_class'::regclass), '{}')
FROM excluded
)sql";

constexpr std::string_view foreign_objects_sql = R"sql(
, others AS (
    SELECT * FROM named WHERE NOT pg_has_role(owner, 'USAGE') AND (classid, objid) NOT IN (TABLE excluded)
        AND name <> 'schema public')
SELECT DISTINCT name FROM others o
WHERE NOT EXISTS (SELECT FROM others s WHERE s.objid = o.namespace AND s.objid <> o.objid)
    -- A role that doesn't own the bar is merely the wrong one.
    AND (SELECT pg_has_role(datdba, 'USAGE') FROM pg_database WHERE datname = current_database())
    AND NOT EXISTS (SELECT FROM others WHERE name = 'schema tapline')
ORDER BY 1 LIMIT 50
)sql";

ArrayBuilder like_patterns(const std::vector<std::string>& globs) {
    ArrayBuilder patterns;
    for (const std::string& pattern : globs) {
        std::string like;
        for (const char c : pattern) {
            like += c == '_' || c == '%' || c == '\\' ? "\\" : "";
            like += c == '*' ? '%' : c;
        }
        patterns.text(like);
    }
    return patterns;
}

Result query_excluded(
    Session& session, const std::vector<std::string>& globs, std::string_view sql
) {
    ArrayBuilder patterns = like_patterns(globs);
    return session.query(fmt::format("{}{}", excluded_objects_sql, sql), patterns);
}

}  // namespace

void check_exclude_patterns(const std::vector<std::string>& patterns) {
    for (const std::string& pattern : patterns) {
        const auto begins_with = [&pattern](std::string_view kind) {
            return trimmed(pattern).starts_with(std::string(kind) + ' ');
        };
        if (std::ranges::none_of(excludable_kinds, begins_with) ||
            trimmed(printable(pattern)) != pattern) {
            throw Error(
                ErrorKind::usage,
                "config",
                fmt::format("schema.exclude: '{}' isn't a kind and a name", printable(pattern, 80)),
                "write patterns such as \"table shop_*\". The kinds are: " +
                    joined(excludable_kinds)
            );
        }
    }
}

ConnectOptions excluding(ConnectOptions options, const std::vector<std::string>& patterns) {
    options.variables.erase(exclude_variable);
    if (!patterns.empty()) {
        options.variables[exclude_variable] = joined(patterns, "\n");
    }
    return options;
}

std::vector<std::string> exclude_patterns(const Session& session) {
    const std::string text = session.variable(exclude_variable);
    return text.empty() ? std::vector<std::string>() : split_at(text, '\n');
}

Exclusions read_exclusions(Session& session) {
    return read_exclusions(session, exclude_patterns(session));
}

Exclusions read_exclusions(Session& session, const std::vector<std::string>& patterns) {
    Exclusions found;
    if (patterns.empty()) {
        return found;
    }
    std::string names;
    decode_into(
        query_excluded(session, patterns, exclusions_sql)[0],
        names,
        found.catalogs,
        found.objects,
        found.relations
    );
    if (!names.empty()) {
        found.names = split_at(names, '\n');
    }
    return found;
}

bool is_excluded_name(Session& session, const std::string& name) {
    ArrayBuilder patterns = like_patterns(exclude_patterns(session));
    return session.query("SELECT $1::text LIKE ANY ($2::text[])", name, patterns)[0].boolean(0);
}

std::vector<std::string> objects_of_others(Session& session) {
    return first_column(query_excluded(session, exclude_patterns(session), foreign_objects_sql));
}

std::string unmatched_patterns_text(Session& session) {
    std::string text;
    for (const std::string& pattern : exclude_patterns(session)) {
        if (read_exclusions(session, {pattern}).names.empty()) {
            text += fmt::format(
                "warning: '{}' in schema.exclude matches nothing; write names as `check` prints "
                "them\n",
                pattern
            );
        }
    }
    return text;
}

}  // namespace tapline::pg
