#include "central/schema/revision/new_objects.hpp"

#include <fmt/format.h>

namespace tapline::revision {

namespace {

// A revision makes a NewObjects for each of its transactions, and usually its role owns everything.
// This statement finds that out without the costly planning of the ones below.
constexpr std::string_view others_own_sql = R"sql(
SELECT FROM (
    SELECT c.relowner AS owner FROM pg_class c WHERE c.oid >= 16384
    UNION ALL SELECT p.proowner FROM pg_proc p WHERE p.oid >= 16384
    UNION ALL SELECT t.typowner FROM pg_type t WHERE t.oid >= 16384
) o WHERE o.owner <> (SELECT r.oid FROM pg_roles r WHERE r.rolname = current_user) LIMIT 1
)sql";
// Members of extensions are the extension's. An owned sequence follows its table.
constexpr std::string_view objects = R"sql(
WITH me AS (
    SELECT r.oid FROM pg_roles r WHERE r.rolname = current_user
), object AS (
    SELECT 'pg_class'::regclass AS classid, c.oid, c.relowner AS owner, c.relnamespace AS space,
        CASE c.relkind WHEN 'S' THEN 'S' ELSE 'r' END AS kind, c.relkind = 'S' AND EXISTS (
            SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid
            AND d.refobjsubid > 0 AND d.deptype IN ('a', 'i')) AS follows
    FROM pg_class c WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
    UNION ALL
    SELECT 'pg_proc'::regclass, p.oid, p.proowner, p.pronamespace, 'f', false FROM pg_proc p
    UNION ALL
    SELECT 'pg_type'::regclass, t.oid, t.typowner, t.typnamespace, 'T', false FROM pg_type t
    WHERE t.typtype IN ('d', 'e', 'r') OR (t.typtype = 'c' AND EXISTS (
        SELECT FROM pg_class c WHERE c.oid = t.typrelid AND c.relkind = 'c'))
    UNION ALL
    SELECT 'pg_collation'::regclass, c.oid, c.collowner, c.collnamespace, '', false FROM pg_collation c
    UNION ALL
    SELECT 'pg_statistic_ext'::regclass, x.oid, x.stxowner, x.stxnamespace, '', false
    FROM pg_statistic_ext x
    UNION ALL
    SELECT 'pg_namespace'::regclass, n.oid, n.nspowner, n.oid, 'n', false FROM pg_namespace n
), ours AS (
    SELECT o.* FROM object o JOIN pg_namespace n ON n.oid = o.space
    WHERE o.oid >= 16384 AND n.nspname <> 'information_schema' AND n.nspname NOT LIKE 'pg\_%'
        AND (n.nspname = 'tapline') = ($1 = 'tapline')
        AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = o.classid AND d.objid = o.oid
            AND d.deptype = 'e')
)
)sql";
// As central/schema/catalog finds the role that `@owner` stands for: the one that owns most.
constexpr std::string_view owner_sql = R"sql(
, majority AS (
    SELECT o.owner AS oid FROM ours o WHERE o.kind IN ('r', 'S', 'f', 'T')
    GROUP BY o.owner ORDER BY count(*) DESC,
        o.owner = (SELECT datdba FROM pg_database WHERE datname = current_database()) DESC, o.owner
    LIMIT 1
), owner AS (
    SELECT coalesce((SELECT r.oid FROM pg_roles r WHERE r.rolname = $2), (SELECT oid FROM majority)) AS oid
)
SELECT w.oid::bigint, ARRAY(SELECT o.oid FROM ours o WHERE o.owner = me.oid)::text
FROM owner w, me WHERE w.oid <> me.oid AND pg_has_role(me.oid, w.oid, 'MEMBER')
)sql";
// $2 the owner's oid, $3 what was there before -> statements, in order
constexpr std::string_view transfer_ownership_sql = R"sql(
, made AS (
    SELECT o.*, i.identity,
        CASE i.type WHEN 'statistics object' THEN 'STATISTICS' ELSE upper(i.type) END AS word
    FROM ours o JOIN me ON me.oid = o.owner
    CROSS JOIN LATERAL pg_identify_object(o.classid, o.oid, 0) i
    WHERE o.oid <> ALL ($3::oid[])
        AND CASE o.kind WHEN 'n' THEN has_database_privilege($2::oid, current_database(), 'CREATE')
            ELSE has_schema_privilege($2::oid, o.space, 'CREATE') OR EXISTS (SELECT FROM pg_namespace n
                WHERE n.oid = o.space AND n.nspowner = o.owner) END
)
SELECT sql FROM (
    SELECT CASE m.kind WHEN 'n' THEN 0 ELSE 1 END AS place,
        format('ALTER %s %s OWNER TO %I', m.word, m.identity, pg_get_userbyid($2::oid)) AS sql
    FROM made m WHERE NOT m.follows
    UNION ALL
    SELECT 2, format('GRANT %s ON %s %s TO %s%s', a.privilege_type,
        CASE m.kind WHEN 'r' THEN 'TABLE' ELSE m.word END, m.identity,
        CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(a.grantee)) END,
        CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)
    FROM made m JOIN pg_default_acl d ON d.defaclobjtype::text = m.kind
        AND d.defaclnamespace IN (0, m.space)
    CROSS JOIN LATERAL aclexplode(d.defaclacl) a
    WHERE d.defaclrole = $2::oid AND a.grantee <> d.defaclrole
) AS statements ORDER BY place, sql
)sql";

std::string with_objects(std::string_view sql) {
    return fmt::format("{}{}", objects, sql);
}

}  // namespace

NewObjects::NewObjects(pg::Session& session, LineageName lineage, const std::string& owner)
    : session_(session), lineage_(lineage) {
    if (owner.empty() && session_.exec({"others_own", others_own_sql}).empty()) {
        return;
    }
    const pg::Result found = session_.query(with_objects(owner_sql), to_string(lineage_), owner);
    if (!found.empty()) {
        owner_ = found[0].integer(0);
        before_ = found[0].text(1);
    }
}

void NewObjects::transfer_ownership() {
    if (owner_ == 0) {
        return;
    }
    const pg::Result rows =
        session_.query(with_objects(transfer_ownership_sql), to_string(lineage_), owner_, before_);
    for (const pg::Row row : rows) {
        session_.run(row.text(0));
    }
}

}  // namespace tapline::revision
