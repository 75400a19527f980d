// Runs the SQL for single objects on a real server, without the planner.
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/schema/autogenerate/ddl/object_sql.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/finding_json.hpp"
#include "central/schema/catalog/read.hpp"
#include "common/error.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/skip.hpp"

namespace tapline::test {

namespace {

class ObjectSqlFixture {
  protected:
    void run(const std::string& sql) { session_.run(sql); }

    std::string query(const std::string& sql) { return std::string(session_.run(sql)[0].text(0)); }

    draft::Schema read() { return {catalog::read_catalog(session_)}; }

    void check_schema_is(const draft::Schema& expected) {
        const std::vector<catalog::Finding> findings = catalog::compare(expected, read());
        INFO(catalog::findings_text(findings));
        CHECK(findings.empty());
    }

    /// Drafts must not depend on the search path.
    void run_drafted(const std::string& sql) {
        INFO(sql);
        REQUIRE_NOTHROW(run("SET search_path = ''; " + sql + " RESET search_path"));
    }

    void alter_all(const draft::Schema& from, const draft::Schema& to) {
        for (const auto& [name, object] : from.objects) {
            INFO(name.text());
            const auto sql = draft::alter_sql(to, name, object.attributes);
            REQUIRE(sql);
            run_drafted(*sql);
        }
        check_schema_is(to);
    }

    /// Makes the change by hand, then undoes and repeats it with drafted SQL.
    void check_altered_both_ways(const std::string& change) {
        const draft::Schema before = read();
        run(change);
        const draft::Schema after = read();
        alter_all(after, before);
        alter_all(before, after);
    }

    void check_recreated(const std::vector<catalog::ObjectId>& objects) {
        const draft::Schema schema = read();
        for (auto object = objects.rbegin(); object != objects.rend(); ++object) {
            run_drafted(draft::drop_sql(schema, *object));
        }
        const draft::Schema dropped = read();
        for (const catalog::ObjectId& object : objects) {
            CHECK_FALSE(dropped.has(object));
            run_drafted(draft::create_sql(schema, object));
        }
        check_schema_is(schema);
    }

    /// Returns the converted value, or "error".
    std::string retype(
        const std::string& alter, const std::string& type, const std::string& value
    ) {
        run(fmt::format("DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT '{}'::{} c", value, type)
        );
        try {
            run(alter);
        } catch (const Error& error) {
            return error.sqlstate().starts_with("22") ? "error" : error.what();
        }
        return query("SELECT c::text FROM t");
    }

  private:
    TestDatabase database_{TestDatabase::Schema::empty};
    pg::Session session_ = database_.connect();
};

constexpr const char* alterable_objects_sql = R"sql(
CREATE ROLE "ddl""; x"; CREATE ROLE ddl_owner;
CREATE SCHEMA store; CREATE EXTENSION tsm_system_rows;
CREATE TYPE size AS (width int, "a b" text);
CREATE DOMAIN ml AS int CONSTRAINT low CHECK (VALUE > 0) CONSTRAINT high CHECK (VALUE < 9);
COMMENT ON CONSTRAINT high ON DOMAIN ml IS 'kept';
CREATE SEQUENCE s AS int MAXVALUE 9;
CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, label varchar(20) COLLATE "C",
    price numeric, "system_user" text) WITH (fillfactor = 70);
ALTER TABLE t ALTER label SET STORAGE EXTERNAL; GRANT SELECT, UPDATE ON t TO "ddl""; x";
CREATE INDEX i ON t ((price + 1)); ALTER TABLE t CLUSTER ON t_pkey;
CREATE TABLE u (a int, b int); CREATE STATISTICS st ON a, b FROM u;
CREATE POLICY p ON u USING (a > 0); CREATE RULE r AS ON DELETE TO u DO INSTEAD NOTHING;
CREATE TRIGGER g BEFORE UPDATE ON u FOR EACH ROW
    EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE VIEW v WITH (security_barrier) AS SELECT 1 AS "a b";
CREATE MATERIALIZED VIEW m AS SELECT 'x'::text AS a WITH NO DATA;
CREATE FUNCTION f(m ml, a int[] = ARRAY[1, 2]) RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FOREIGN DATA WRAPPER w; CREATE SERVER far FOREIGN DATA WRAPPER w OPTIONS (a '1', b '2');
CREATE FOREIGN TABLE remote (a text) SERVER far; CREATE PUBLICATION pub;
ALTER DEFAULT PRIVILEGES IN SCHEMA store GRANT SELECT ON TABLES TO PUBLIC;
)sql";

constexpr const char* alterations_sql = R"sql(
GRANT USAGE ON SCHEMA store TO PUBLIC; ALTER SCHEMA store OWNER TO ddl_owner;
ALTER EXTENSION tsm_system_rows SET SCHEMA store;
ALTER TYPE size ADD ATTRIBUTE depth numeric(4,1); COMMENT ON COLUMN size."a b" IS E'two\nlines: x';
ALTER DOMAIN ml SET DEFAULT 1; ALTER DOMAIN ml SET NOT NULL; ALTER DOMAIN ml DROP CONSTRAINT low;
ALTER DOMAIN ml DROP CONSTRAINT high; ALTER DOMAIN ml ADD CONSTRAINT high CHECK (VALUE < 9) NOT VALID;
COMMENT ON CONSTRAINT high ON DOMAIN ml IS 'kept';
ALTER SEQUENCE s AS bigint MINVALUE 50 NO MAXVALUE START 60 RESTART INCREMENT 2 CACHE 3 CYCLE;
ALTER TABLE t ALTER id TYPE bigint, ALTER label TYPE varchar(60) COLLATE "C";
ALTER TABLE t ALTER id SET GENERATED BY DEFAULT, ALTER label SET STORAGE EXTERNAL,
    ALTER price SET STORAGE PLAIN, ALTER price SET NOT NULL, ALTER price SET (n_distinct = -1),
    ALTER "system_user" SET COMPRESSION pglz, ALTER "system_user" SET STATISTICS 5,
    RESET (fillfactor), SET (toast.autovacuum_enabled = off), CLUSTER ON i;
ALTER TABLE t SET UNLOGGED; ALTER INDEX i ALTER 1 SET STATISTICS 7;
ALTER INDEX t_pkey SET (fillfactor = 50); REVOKE UPDATE ON t FROM "ddl""; x";
GRANT SELECT, UPDATE (label) ON t TO "ddl""; x" WITH GRANT OPTION;
ALTER TABLE u ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, REPLICA IDENTITY FULL,
    DISABLE RULE r, ENABLE REPLICA TRIGGER g;
ALTER STATISTICS st SET STATISTICS 9; ALTER POLICY p ON u TO "ddl""; x", ddl_owner USING (b > 0);
CREATE OR REPLACE VIEW v AS SELECT 2 AS "a b"; ALTER VIEW v ALTER "a b" SET DEFAULT 3;
COMMENT ON COLUMN v."a b" IS 'it''s'; GRANT SELECT ("a b") ON v TO PUBLIC;
REFRESH MATERIALIZED VIEW m; ALTER MATERIALIZED VIEW m ALTER a SET STORAGE MAIN, SET (fillfactor = 50);
CREATE OR REPLACE FUNCTION f(m ml, a int[] = ARRAY[3]) RETURNS int LANGUAGE sql STABLE
    SET search_path = '' SET app.vat = 19 AS 'SELECT 2';
REVOKE ALL ON FUNCTION f FROM PUBLIC;
ALTER FOREIGN DATA WRAPPER w OPTIONS (debug 'on');
ALTER SERVER far VERSION '2' OPTIONS (DROP a, SET b 'x, y', c ',');
ALTER FOREIGN TABLE remote OPTIONS (n 'r'), ALTER a TYPE int, ALTER a OPTIONS (n 'b');
ALTER PUBLICATION pub ADD TABLE u (a) WHERE (a > 0); ALTER PUBLICATION pub SET (publish = 'insert');
ALTER DEFAULT PRIVILEGES IN SCHEMA store GRANT INSERT ON TABLES TO ddl_owner;
)sql";

struct Conversion {
    const char* from;
    const char* to;
    const char* value;
    const char* result;
    bool needs_decision;
};

constexpr Conversion conversions[] = {
    {"integer", "bigint", "7", "7", false},
    {"bigint", "smallint", "70000", "error", false},
    {"numeric(6,2)", "numeric(8,3)", "1.25", "1.250", false},
    {"numeric(6,2)", "numeric(8,1)", "1.25", "1.3", true},
    {"numeric", "integer", "1.5", "2", true},
    {"integer", "real", "16777217", "1.6777216e+07", true},
    {"text", "character varying(3)", "lager", "error", false},
    {"integer", "public.code", "12345", "error", false},
    {"text", "character(3)[]", "{lager}", "error", true},
    {"text", "bit(3)", "1011", "error", true},
    {"text", "integer", "007", "7", true},
    {"boolean", "smallint", "true", "1", true},
    {"bigint", "boolean", "2", "true", true},
    {"text[]", "public.mood[]", "{ok}", "{ok}", false},
    {"bigint", "timestamp without time zone", "1700000000", "error", true},
    {"timestamp without time zone", "date", "2026-01-02 18:00", "2026-01-02", true},
    {"time without time zone", "time(0) without time zone", "18:00:00.6", "18:00:01", true},
};

}  // namespace

TEST_CASE_METHOD(ObjectSqlFixture, "ObjectSql.AltersAttributesInPlaceInBothDirections") {
    run(alterable_objects_sql);
    check_altered_both_ways(alterations_sql);
}

TEST_CASE_METHOD(ObjectSqlFixture, "ObjectSql.RecreatesObjectsWithTheirOwnersAndGrants") {
    run(R"sql(
CREATE ROLE ddl_keeper; CREATE TYPE mood AS ENUM ('ok');
CREATE TABLE t (id int GENERATED BY DEFAULT AS IDENTITY (SEQUENCE NAME ids INCREMENT -1));
GRANT USAGE ON ids TO PUBLIC; COMMENT ON SEQUENCE ids IS 'keys'; ALTER TABLE t OWNER TO ddl_keeper;
CREATE FUNCTION f(mood) RETURNS int LANGUAGE sql RETURN 1;
CREATE CAST (mood AS int) WITH FUNCTION f AS ASSIGNMENT;
CREATE OPERATOR !! (function = f, rightarg = mood);
CREATE AGGREGATE top(int) (sfunc = int4larger, stype = int, sortop = >, finalfunc = int4abs);
CREATE AGGREGATE n(*) (sfunc = int8inc, stype = int8, initcond = 0);
REVOKE ALL ON FUNCTION n() FROM PUBLIC;
ALTER DEFAULT PRIVILEGES FOR ROLE ddl_keeper REVOKE USAGE ON TYPES FROM PUBLIC;
)sql");
    check_recreated(
        {"type mood",
         "table t",
         "function f(mood)",
         "cast (mood AS integer)",
         "operator !!(NONE, mood)",
         "aggregate top(integer)",
         "aggregate n()",
         "default privileges of ddl_keeper on types"}
    );
}

TEST_CASE_METHOD(ObjectSqlFixture, "ObjectSql.ARetypeKeepsValuesOrFailsOrNeedsADecision") {
    run("CREATE DOMAIN code AS varchar(3); CREATE TYPE mood AS ENUM ('ok')");
    draft::Schema schema = read();
    const catalog::ObjectId column = "table t column c";
    for (const Conversion& conversion : conversions) {
        schema.objects[column].attributes["type"] = conversion.to;
        const catalog::Attributes before{{"type", conversion.from}};
        const std::string sql = draft::alter_sql(schema, column, before).value();
        INFO(conversion.from << ": " << sql);
        CHECK(retype(sql, conversion.from, conversion.value) == conversion.result);
        CHECK(draft::data_loss(schema, column, before).empty() != conversion.needs_decision);
    }
}

TEST_CASE_METHOD(ObjectSqlFixture, "ObjectSql.RecreatedExpressionsPrintExactlyAsBefore") {
    run(R"sql(
CREATE TABLE t (n int, s varchar(9), CONSTRAINT c CHECK (n BETWEEN 1 AND 9 AND s IN ('a', ')')
    AND (n NOT BETWEEN 3 AND 4 OR s NOT IN ('b', ' ANY ((ARRAY[1])::text[])'))))
)sql");
    const catalog::ObjectId check = "table t constraint c";
    const std::string definition = read().value(check, "definition");
    check_recreated({check});
    CHECK(read().value(check, "definition") == definition);
}

TEST_CASE_METHOD(ObjectSqlFixture, "ObjectSql.SequencesNeverRepeatAValue") {
    run("CREATE TABLE t (id int GENERATED BY DEFAULT AS IDENTITY); INSERT INTO t VALUES (41)");
    const catalog::ObjectId sequence = "sequence t_id_seq";
    check_recreated({sequence});
    CHECK(query("SELECT nextval('t_id_seq')") == "42");

    draft::Schema schema = read();
    const catalog::Attributes before = schema.at(sequence).attributes;
    catalog::Attributes& after = schema.objects[sequence].attributes;
    after["minimum"] = after["start"] = "10";
    run_drafted(draft::alter_sql(schema, sequence, before).value());
    CHECK(query("SELECT nextval('t_id_seq')") == "43");

    after["maximum"] = "20";
    CHECK_THROWS_AS(run(draft::alter_sql(schema, sequence, before).value()), Error);
}

TEST_CASE_METHOD(
    ObjectSqlFixture, "ObjectSql.WritesVirtualColumnsAndNotNullConstraintsOn18", "[may_skip]"
) {
    SKIP_UNLESS(read().server_major >= 18, "PostgreSQL 18")
    run(R"sql(
CREATE TABLE t (a int, b int NOT NULL, c int NOT NULL, d int NOT NULL,
    v int GENERATED ALWAYS AS (a * 2) VIRTUAL, w int GENERATED ALWAYS AS (a * 2) STORED)
)sql");
    check_altered_both_ways(R"sql(
ALTER TABLE t ADD CONSTRAINT needs_a NOT NULL a NOT VALID; COMMENT ON CONSTRAINT needs_a ON t IS 'a';
ALTER TABLE t ALTER b DROP NOT NULL; ALTER TABLE t ADD NOT NULL b NOT VALID;
ALTER TABLE t RENAME CONSTRAINT t_c_not_null TO needs_c;
ALTER TABLE t ALTER CONSTRAINT t_d_not_null NO INHERIT;
ALTER TABLE t ALTER w SET EXPRESSION AS (a * 3);
)sql");
    check_recreated({"table t"});
    check_recreated({"table t column b", "table t column v"});
}

}  // namespace tapline::test
