#include "central/schema/autogenerate/model/dependencies.hpp"

#include <cstdint>
#include <tuple>

#include <fmt/format.h>

#include "central/schema/catalog/names.hpp"

namespace tapline::draft {

namespace {

// Objects that users create have OIDs from 16384 on. The columns are an address, then the kind,
// schema and name, then the kind and name of a part. Without a kind, the name is complete.
constexpr std::string_view addresses_sql = R"sql(
WITH relation AS (
    SELECT c.tableoid AS class, c.oid, c.relnamespace AS space, c.relname::text AS name,
        CASE c.relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' WHEN 'S' THEN 'sequence'
            WHEN 'f' THEN 'foreign table' WHEN 'i' THEN 'index' WHEN 'I' THEN 'index' ELSE 'table'
        END AS kind
    FROM pg_class c WHERE c.oid >= 16384
), part (class, id, sub, relation, kind, name) AS (
    SELECT 'pg_class'::regclass::oid, attrelid, attnum::int, attrelid, 'column', attname::text
        FROM pg_attribute WHERE attnum > 0 AND attrelid >= 16384
    UNION ALL SELECT d.tableoid, d.oid, 0, d.adrelid,
        CASE a.attgenerated WHEN '' THEN 'default' ELSE 'column' END, a.attname
        FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum
    UNION ALL SELECT tableoid, oid, 0, conrelid, 'constraint', conname FROM pg_constraint
    UNION ALL SELECT tableoid, oid, 0, tgrelid, 'trigger', tgname FROM pg_trigger
    UNION ALL SELECT tableoid, oid, 0, ev_class, 'rule', rulename FROM pg_rewrite
    UNION ALL SELECT tableoid, oid, 0, polrelid, 'policy', polname FROM pg_policy
), whole (class, id, kind, space, name, arguments) AS (
    SELECT class, oid, kind, space, name, '' FROM relation
    UNION ALL SELECT tableoid, oid,
        CASE prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END,
        pronamespace, proname, '(' || oidvectortypes(proargtypes) || ')' FROM pg_proc
    UNION ALL SELECT tableoid, oid, CASE typtype WHEN 'd' THEN 'domain' ELSE 'type' END,
        typnamespace, typname, '' FROM pg_type
    UNION ALL SELECT tableoid, oid, 'collation', collnamespace, collname, '' FROM pg_collation
    UNION ALL SELECT tableoid, oid, 'statistics', stxnamespace, stxname, '' FROM pg_statistic_ext
    UNION ALL SELECT tableoid, oid, 'schema', 0, nspname, '' FROM pg_namespace
    UNION ALL SELECT tableoid, oid, 'extension', 0, extname, '' FROM pg_extension
    UNION ALL SELECT tableoid, oid, 'publication', 0, pubname, '' FROM pg_publication
    UNION ALL SELECT tableoid, oid, '', 0, format('cast (%s AS %s)',
        format_type(castsource, NULL), format_type(casttarget, NULL)), '' FROM pg_cast
    UNION ALL SELECT tableoid, oid, '', 0, format('operator %s.%s(%s, %s)',
        oprnamespace::regnamespace, oprname, coalesce(format_type(nullif(oprleft, 0), NULL), 'NONE'),
        format_type(oprright, NULL)), '' FROM pg_operator
    UNION ALL SELECT o.classid, o.objid, '', 0, i.type || ' ' || i.identity, ''
        FROM (SELECT classid, objid FROM pg_depend UNION SELECT refclassid, refobjid FROM pg_depend) o,
            pg_identify_object(o.classid, o.objid, 0) i
        WHERE o.classid <> ALL ('{pg_class, pg_type, pg_proc, pg_attrdef, pg_constraint, pg_trigger,
            pg_rewrite, pg_policy, pg_namespace}'::regclass[])
)
SELECT w.class::bigint, w.id::bigint, 0, w.kind, coalesce(n.nspname, ''), w.name, '', w.arguments
FROM whole w LEFT JOIN pg_namespace n ON n.oid = w.space WHERE w.id >= 16384
UNION ALL
SELECT p.class::bigint, p.id::bigint, p.sub, r.kind, n.nspname, r.name, p.kind, p.name
FROM part p JOIN relation r ON r.oid = p.relation JOIN pg_namespace n ON n.oid = r.space
)sql";

// The last column says whether the first object belongs to the second, as an array type belongs to
// its element type. PostgreSQL manages the copies of a foreign key for partitions by itself.
constexpr std::string_view depends_sql = R"sql(
SELECT classid::bigint, objid::bigint, objsubid, refclassid::bigint, refobjid::bigint, refobjsubid,
    objsubid = 0 AND (deptype IN ('i', 'e') OR (deptype = 'a' AND (classid = 'pg_attrdef'::regclass
        OR refclassid IN ('pg_type'::regclass, 'pg_publication'::regclass))))
FROM pg_depend
WHERE objid >= 16384 AND refobjid >= 16384 AND deptype NOT IN ('P', 'S')
    AND NOT (classid = 'pg_constraint'::regclass AND objid IN (
        SELECT oid FROM pg_constraint WHERE contype = 'f' AND conparentid <> 0))
)sql";

// An address, then the name and value of a detail that SQL needs but comparisons ignore.
constexpr std::string_view details_sql = R"sql(
SELECT tableoid::bigint, oid::bigint, 0, 'options', array_to_string(reloptions, ', ')
FROM pg_class WHERE oid >= 16384 AND reloptions IS NOT NULL
UNION ALL
SELECT tableoid::bigint, oid::bigint, 0, 'default version',
    coalesce((SELECT default_version FROM pg_available_extensions WHERE name = extname), '')
FROM pg_extension WHERE oid >= 16384
)sql";

// The catalog links an index only to a parent index, and a key only to a parent key.
constexpr std::string_view index_parents_sql = R"sql(
SELECT c.tableoid::bigint, i.inhrelid::bigint, 0, c.tableoid::bigint, i.inhparent::bigint, 0
FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhparent WHERE c.relkind = 'I'
)sql";

/// The longest real chain is: array type, row type, table, extension.
constexpr int max_owner_depth = 8;

using Address = std::tuple<std::int64_t, std::int64_t, std::int64_t>;

Address address_at(const pg::Row& row, int column) {
    return {row.integer(column), row.integer(column + 1), row.integer(column + 2)};
}

std::string object_name_in(const pg::Row& row) {
    const std::string_view kind = row.text(3);
    const std::string_view part = row.text(6) == "default" ? "column" : row.text(6);
    if (kind.empty()) {
        return catalog::without_public(row.text(5));
    }
    const std::string name = catalog::qualified(row.text(4), row.text(5));
    if (part.empty()) {
        return fmt::format("{} {}{}", kind, name, catalog::without_public(row.text(7)));
    }
    if (part == "column" || part == "constraint") {
        return fmt::format("{} {} {} {}", kind, name, part, catalog::quoted(row.text(7)));
    }
    return fmt::format("{} {} on {}", part, catalog::quoted(row.text(7)), name);
}

struct AddressBook {
    std::map<Address, ObjectId> names;
    std::map<Address, Address> owners;

    /// The catalog's object that is or contains the address, or "".
    [[nodiscard]] ObjectId resolve(Address address) const {
        for (int depth = 0; depth < max_owner_depth; ++depth) {
            if (const auto name = names.find(address); name != names.end()) {
                return name->second;
            }
            if (const auto owner = owners.find(address); owner != owners.end()) {
                address = owner->second;
            } else {
                std::get<2>(address) = 0;
            }
        }
        return {};
    }
};

}  // namespace

void read_dependencies(pg::Session& session, Schema& schema) {
    pg::Transaction transaction(session);
    session.run(
        "SET LOCAL search_path = ''; SET LOCAL quote_all_identifiers = off; SET LOCAL jit = off"
    );
    const pg::Result addresses = session.run(addresses_sql);
    const pg::Result depends = session.run(depends_sql);
    const pg::Result details = session.run(details_sql);
    const pg::Result index_parents = session.run(index_parents_sql);
    transaction.commit();

    AddressBook book;
    std::set<Address> defaults;
    for (const pg::Row row : addresses) {
        const auto known = schema.objects.find(object_name_in(row));
        if (known != schema.objects.end()) {
            book.names[address_at(row, 0)] = known->first;
            if (row.text(6) == "default") {
                defaults.insert(address_at(row, 0));
            }
        }
    }
    for (const pg::Row row : details) {
        if (const auto name = book.names.find(address_at(row, 0)); name != book.names.end()) {
            schema.objects.at(name->second).details[std::string(row.text(3))] = row.text(4);
        }
    }
    for (const pg::Row row : depends) {
        if (row.boolean(6)) {
            book.owners[address_at(row, 0)] = address_at(row, 3);
        }
    }
    for (const pg::Row row : index_parents) {
        const auto index = schema.objects.find(book.resolve(address_at(row, 0)));
        if (index != schema.objects.end() && !index->second.of.empty()) {
            index->second.follows = book.resolve(address_at(row, 3));
        }
    }
    for (const pg::Row row : depends) {
        const ObjectId user = book.resolve(address_at(row, 0));
        const ObjectId used = book.resolve(address_at(row, 3));
        if (!user.empty() && !used.empty() && user != used) {
            const bool is_default = defaults.contains(address_at(row, 0));
            (is_default ? schema.default_dependencies : schema.dependencies)[user].insert(used);
        }
    }
}

}  // namespace tapline::draft
