#include "central/schema/rekey/views.hpp"

#include <fmt/format.h>

#include "central/schema/autogenerate/model/dependencies.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/plan.hpp"
#include "central/schema/catalog/names.hpp"
#include "central/schema/catalog/read.hpp"
#include "common/error.hpp"

namespace tapline::rekey {

namespace {

// {0} tables, {1} their old columns. A row without a column number stands for a whole view.
constexpr std::string_view recreated_views_sql = R"sql(WITH RECURSIVE used (relation, attnum) AS (
            SELECT a.attrelid, a.attnum::int FROM unnest({0}, {1}) o (relation, name)
            JOIN pg_attribute a ON a.attrelid = to_regclass(o.relation) AND a.attname = o.name
            UNION SELECT v.oid, NULL::int FROM used u
            JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = u.relation
                AND d.refobjsubid = coalesce(u.attnum, d.refobjsubid)
            JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
            JOIN pg_class v ON v.oid = r.ev_class AND v.relkind = 'v' AND v.relpersistence <> 't'),
        recreated AS MATERIALIZED (SELECT v.* FROM used JOIN pg_class v ON v.oid = relation WHERE attnum IS NULL))sql";

constexpr std::string_view recreated_names_sql =
    " SELECT nspname, relname FROM recreated JOIN pg_namespace n ON n.oid = relnamespace ORDER BY "
    "1, 2";

// {0} the views above, {1} a pattern for the new columns
constexpr std::string_view view_obstacles_sql = R"sql(SELECT why FROM ({0}
        SELECT format('%s depends on the view %s, which the contract recreates',
            pg_describe_object(d.classid, d.objid, d.objsubid), v.oid::regclass)
        FROM recreated v JOIN pg_type t ON t.oid = v.reltype
        JOIN pg_depend d ON d.deptype = 'n' AND (d.refclassid = 'pg_class'::regclass AND d.refobjid = v.oid
            OR d.refclassid = 'pg_type'::regclass AND d.refobjid IN (t.oid, t.typarray))
        WHERE NOT EXISTS (SELECT FROM pg_rewrite r JOIN recreated o ON o.oid = r.ev_class
            WHERE d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid)
        UNION SELECT format('the view %s names a _big column, which the contract renames', v.oid::regclass)
        FROM recreated v WHERE pg_get_viewdef(v.oid) ~ {1}) AS views (why))sql";

// {0} the relations. The REVOKE removes what default privileges give a new object.
constexpr std::string_view save_rights_sql =
    R"sql(    PERFORM set_config('tapline.rekey_rights', string_agg(concat(
        format('ALTER TABLE %1$s OWNER TO %2$s; REVOKE ALL ON %1$s FROM PUBLIC, %2$s', c.oid::regclass, c.relowner::regrole),
        (SELECT string_agg(', ' || g.grantee::regrole, '') FROM pg_default_acl, aclexplode(defaclacl) g WHERE g.grantee <> 0),
        (SELECT string_agg(format('; GRANT %s %s ON %s TO %s %s', g.privilege_type, a.list, c.oid::regclass,
                coalesce(nullif(g.grantee, 0)::regrole::text, 'PUBLIC'), CASE WHEN g.is_grantable THEN 'WITH GRANT OPTION' END), '')
            FROM (SELECT '', coalesce(c.relacl, acldefault(CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", c.relowner))
                UNION ALL SELECT format('(%I)', attname), attacl FROM pg_attribute WHERE attrelid = c.oid) a (list, acl),
                aclexplode(a.acl) g)), '; '), true)
    FROM pg_class c WHERE c.oid = ANY (SELECT to_regclass(name) FROM unnest({0}) name);
)sql";

std::string with_recreated_views(const Conversion& conversion) {
    Names tables, columns;
    for (const Member& member : conversion.members) {
        for (const Pair& pair : member.pairs) {
            tables.push_back(member.name);
            columns.push_back(bare(pair.old_column));
        }
    }
    return fmt::format(recreated_views_sql, text_array(tables), text_array(columns));
}

/// Returns these views with their triggers and rules, and without their rights.
draft::Schema read_view_schema(pg::Session& session, const draft::ObjectIds& views) {
    draft::Schema schema{catalog::read_catalog(session)};
    draft::read_dependencies(session, schema);
    std::erase_if(schema.objects, [&views](const auto& object) {
        return !views.contains(object.first) && !views.contains(object.second.of);
    });
    for (auto& [name, object] : schema.objects) {
        std::erase_if(object.attributes, [](const auto& attribute) {
            return attribute.first == "owner" || attribute.first.ends_with("privileges");
        });
    }
    return schema;
}

/// A view that was made by hand is missing where the revisions are replayed.
std::string drop_views_sql(const draft::Schema& schema) {
    Names outermost_first;
    for (const draft::Step& step : draft::plan(schema, {})) {
        if (step.kind == draft::Kind::view) {
            outermost_first.push_back(step.object.sql());
        }
    }
    return "    DROP VIEW IF EXISTS " + joined(outermost_first) + ";\n";
}

std::string create_views_sql(const draft::Schema& schema) {
    std::string sql;
    for (const draft::Step& step : draft::plan({}, schema)) {
        if (!step.problem.empty()) {
            throw Error(
                ErrorKind::refused,
                "view_not_recreated",
                fmt::format("the contract can't recreate the {}: {}", step.object, step.problem),
                "nothing was written; drop it before the contract, and create it afterwards"
            );
        }
        sql += "    " + step.sql + "\n";
    }
    return sql;
}

}  // namespace

Bracket keep_rights(const Names& relations) {
    if (relations.empty()) {
        return {};
    }
    return {
        fmt::format(save_rights_sql, text_array(relations)),
        "    EXECUTE current_setting('tapline.rekey_rights');\n"};
}

std::string view_blockers_sql(const Conversion& conversion) {
    Names new_columns;
    for (const Member& member : conversion.members) {
        for (const Pair& pair : member.pairs) {
            new_columns.push_back(pair.new_column);
        }
    }
    return fmt::format(
        view_obstacles_sql, with_recreated_views(conversion), word_pattern(new_columns)
    );
}

RecreatedViews recreate_views(pg::Session& session, const Conversion& conversion) {
    RecreatedViews views;
    draft::ObjectIds objects;
    for (const pg::Row row :
         session.run(with_recreated_views(conversion).append(recreated_names_sql))) {
        views.names.push_back(
            draft::identifier(row.text(0)) + "." + draft::identifier(row.text(1))
        );
        objects.emplace("view " + catalog::qualified(row.text(0), row.text(1)));
    }
    if (!objects.empty()) {
        const draft::Schema schema = read_view_schema(session, objects);
        views.drop = drop_views_sql(schema);
        views.create = create_views_sql(schema);
    }
    return views;
}

}  // namespace tapline::rekey
