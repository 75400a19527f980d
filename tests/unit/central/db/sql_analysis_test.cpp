#include <catch2/catch.hpp>

#include "central/db/sql/analyze.hpp"
#include "central/db/sql/comparisons.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "common/strings.hpp"

namespace tapline::sql {

namespace {

std::string summary(const StatementInfo& info) {
    const std::vector<std::string> kinds{"insert ", "update ", "remove ", "alter "};
    std::vector<std::string> parts;
    for (const Write& write : info.writes) {
        parts.push_back(
            kinds.at(static_cast<std::size_t>(write.kind)) + write.table.text() + "(" +
            (write.positional ? "*" : joined(write.columns, ",")) + ")"
        );
    }
    for (const Name& table : info.reads) {
        parts.push_back("read " + table.text());
    }
    for (const Name& function : info.calls) {
        parts.push_back("call " + function.text());
    }
    return info.may_write_anything ? "anything" : joined(parts, "; ");
}

void check_summaries(const std::vector<std::pair<const char*, const char*>>& cases) {
    for (const auto& [sql, expected] : cases) {
        INFO(sql);
        CHECK(summary(analyze(sql)) == expected);
    }
}

}  // namespace

TEST_CASE("Analysis finds every kind of write", "[sql]") {
    check_summaries({
        {"insert into Till.\"A b\" AS t (x /* , z) */, Y) TABLE s", "insert till.A b(x,y); read s"},
        {"INSERT INTO t (SELECT 1)", "insert t(*)"},
        {"INSERT INTO t DEFAULT VALUES", "insert t()"},
        {"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET b = 2",
         "insert t(a); update t(b)"},
        {"UPDATE ONLY t SET (a, b) = (1, f()), c[1] = 2 FROM s", "update t(a,b,c); read s; call f"},
        {"MERGE INTO t USING s ON true WHEN MATCHED AND x THEN DELETE WHEN MATCHED THEN UPDATE SET "
         "a = 1 WHEN NOT MATCHED THEN INSERT VALUES (1)",
         "remove t(); update t(a); insert t(*); read s"},
        {"TRUNCATE a, b; COPY c (x) FROM STDIN", "remove a(); remove b(); insert c(x)"},
        {"ALTER TABLE t ALTER a TYPE int, ALTER b TYPE int USING b * 2", "alter t(a); update t(b)"},
        {"EXPLAIN ANALYZE WITH d AS (DELETE FROM t) SELECT", "remove t()"},
        {"DO $$ DECLARE n int := f(); BEGIN n := g(); IF h() THEN DELETE FROM t; END IF; END $$",
         "remove t(); call f; call g; call h"},
        {"DELETE FROM t WHERE a NOT /* ever */ IN (1)", "remove t()"},
        {"CALL s.p(f())", "call f; call s.p"},
        {"SELECT 'DELETE FROM t' FROM s a FOR UPDATE OF a -- f()", "read s"},
        {"CREATE VIEW v AS SELECT f() FROM t; ALTER TABLE t ALTER a SET DEFAULT f()", ""},
    });
}

TEST_CASE("A WITH query hides a table only within its scope", "[sql]") {
    check_summaries({
        {"WITH r AS (SELECT reprice()) SELECT * FROM r", "call reprice"},
        {"WITH t AS (TABLE t) TABLE t", "read t"},
        {"WITH RECURSIVE t AS (TABLE s UNION TABLE t) TABLE t", "read s"},
        {"(WITH t AS (SELECT) TABLE t) UNION TABLE t", "read t"},
        {"WITH t AS (SELECT) DELETE FROM t USING public.t u", "remove t(); read t"},
    });
}

TEST_CASE("SQL that can't be analysed may write anything", "[sql]") {
    for (const char* sql :
         {"SELEC 1",
          "EXECUTE p",
          "TRUNCATE t CASCADE",
          "DO LANGUAGE plperl ''",
          "DO LANGUAGE plpgsql",
          "DO 'BEGIN EXECUTE x; END'",
          "DO 'DECLARE c refcursor; BEGIN OPEN c FOR EXECUTE x; END'"}) {
        INFO(sql);
        CHECK(analyze(sql).may_write_anything);
    }
    const std::size_t depth = max_nesting + 1;
    CHECK(analyze("SELECT " + std::string(depth, '(') + "1" + std::string(depth, ')'))
              .may_write_anything);
    std::string block = "DELETE FROM t";
    for (int level = 1; level <= 17; ++level) {
        const std::string tag = "$b" + std::to_string(level) + "$";
        block = joined({"DO", tag, "BEGIN", block, "; END", tag}, " ");
        CHECK(summary(analyze(block)) == (level <= 8 ? "remove t()" : "anything"));
        CHECK(mentions(block, {"", "other"}) == (level > 16));
    }
}

TEST_CASE("Function bodies are analysed in SQL and PL/pgSQL only", "[sql]") {
    const auto body = [](const std::string& rest) {
        return summary(analyze_function("CREATE FUNCTION f(n int) RETURNS int " + rest).body);
    };
    CHECK(body("LANGUAGE sql AS 'DELETE FROM t; SELECT g()'") == "remove t(); call g");
    CHECK(body("BEGIN ATOMIC DELETE FROM t; SELECT g(); END") == "remove t(); call g");
    CHECK(body("LANGUAGE plpgsql AS 'BEGIN n := 1; RETURN g(n); END'") == "call g");
    CHECK(body("LANGUAGE c AS 'library', 'symbol'") == "anything");
    CHECK(body("LANGUAGE plpgsql") == "anything");
}

TEST_CASE("Comments, strings and names hold no parameters", "[sql]") {
    CHECK(
        analyze("SELECT $2, '$14', $q$ $14 $q$, a$14, \"$14\" /* $14 */ -- $14").parameter_count ==
        2
    );
}

TEST_CASE("Keywords newer than PostgreSQL 15 work as names and as keywords", "[sql]") {
    check_summaries({
        {"UPDATE system_user SET a = json_scalar(1)", "update system_user(a); call json_scalar"},
        {"CREATE TABLE t (format json, system_user text)", ""},
        {"CREATE FUNCTION json_value(json text) RETURNS json RETURN 1", ""},
        {"DO 'BEGIN DELETE FROM system_user; END'", "remove system_user()"},
        {"SELECT JSON_OBJECT('a': 1) IS JSON FROM t", "read t"},
    });
    const std::string broken = "CREATE TABLE t (system_user json, ?)";
    CHECK(Tree::parse(broken).problem().value().offset == broken.find('?'));
}

TEST_CASE("Names are found and replaced in any spelling, but not in comments", "[sql]") {
    const Name name{"s", "t"};
    CHECK(mentions("TABLE S /**/ . \"t\"", name));
    CHECK(mentions("DO $$ BEGIN EXECUTE E'TABLE\\ns.t'; END $$", name));
    CHECK_FALSE(mentions("SELECT FROM s.t2, s.\"T\" -- s.t", name));
    CHECK(replace_name("S . \"t\", s.t2, 's.t' -- s.t", name, "x") == "x, s.t2, 's.t' -- s.t");
    CHECK(bind_keys("ANY(:keys), ':keys', a::keys") == "ANY($1), ':keys', a::keys");
    CHECK(strip_terminator("SELECT ';'; -- end;\n;") == "SELECT ';'  -- end;");
    CHECK(quote(Name{"till", "order"}) == "till.\"order\"");
    CHECK(quote("Sales") == "\"Sales\"");
}

TEST_CASE("A parameter is traced to the columns that it is compared with", "[sql]") {
    using Columns = std::vector<ColumnPattern>;
    const std::string input = "SELECT FROM unnest($1::numeric(9, 2)[], $3::int[]) AS i(p, n) ";
    for (const std::string& sql : std::vector<std::string>{
             input + "join till.Spouts AS s ON i.n = s.no",
             input + "JOIN spouts s ON (s.no)::text = CAST(i.n AS text)",
             input + ", spouts WHERE spouts.no IS NOT DISTINCT FROM n",
             input + "JOIN spouts s ON (s.bar, s.no) = (i.p, i.n)",
             "SELECT FROM spouts s WHERE s.no = ANY ($3)",
             "SELECT FROM spouts s WHERE s.no IN (SELECT unnest($3))",
             "SELECT FROM (SELECT unnest($3) AS n) i JOIN spouts s ON s.no = n",
             ("WITH i(p, n) AS (SELECT * FROM unnest($1, $3)) SELECT FROM i JOIN spouts s ON "
              "s.no = n")}) {
        INFO(sql);
        CHECK(columns_compared_with(sql, 3) == Columns{{"spouts", "no"}});
    }
    CHECK(columns_compared_with(input + "JOIN spouts USING (p, n)", 3) == Columns{{"", "n"}});
    CHECK(columns_compared_with("", 3).empty());
    CHECK(columns_compared_with("SELEC", 3).at(0).matches("any", "column"));
}

}  // namespace tapline::sql
