// What the statements of a dump expect of a server.
#include "central/ops/backup/dump_script.hpp"

#include <catch2/catch.hpp>

namespace tapline::backup {

namespace {

using DumpNames = std::set<std::string>;

DumpStatement only_statement(const char* script) {
    const auto statements = parse_dump_script(script);
    REQUIRE(statements.size() == 1);
    return statements.front();
}

TEST_CASE("DumpScript.FindsOwnersAndGrantees") {
    CHECK(only_statement(R"(ALTER TABLE t OWNER TO "The ""Boss")").owner == "The \"Boss");
    CHECK(only_statement("ALTER FUNCTION f() OWNER TO a").owner == "a");
    CHECK(only_statement("GRANT SELECT ON t TO a, PUBLIC").roles == DumpNames{"a"});
    CHECK(only_statement("CREATE POLICY p ON t TO a, b USING (true)").roles == DumpNames{"a", "b"});
    const auto defaults =
        only_statement("ALTER DEFAULT PRIVILEGES FOR ROLE a GRANT ALL ON TABLES TO b");
    CHECK(defaults.owner == "a");
    CHECK(defaults.roles == DumpNames{"a", "b"});
    CHECK(only_statement("COMMENT ON TABLE t IS '; GRANT ALL ON t TO a;'").roles.empty());
}

TEST_CASE("DumpScript.FindsOnlyTheLocalesAndCollationsThatTheServerMustHave") {
    CHECK(
        only_statement("CREATE COLLATION s.c (provider = libc, locale = 'de')").locales ==
        DumpNames{"de"}
    );
    const auto icu = only_statement("CREATE COLLATION s.c (provider = icu, locale = 'de')");
    CHECK(icu.uses_icu);
    CHECK(icu.locales.empty());
    CHECK(
        only_statement("CREATE DATABASE d LC_COLLATE 'a' LC_CTYPE 'b'").locales ==
        DumpNames{"a", "b"}
    );
    CHECK(
        only_statement("CREATE TABLE t (a text COLLATE pg_catalog.x, b text COLLATE s.c)")
            .collations == DumpNames{"x"}
    );
    CHECK(only_statement("CREATE INDEX i ON t (a COLLATE x)").collations == DumpNames{"x"});
}

TEST_CASE("DumpScript.SkipsPsqlCommandsAndKeepsWhatItCannotParse") {
    CHECK(
        only_statement("\\restrict 1a\nSET default_tablespace = fast;\n\\unrestrict 1a\n")
            .tablespace == "fast"
    );
    CHECK(only_statement("SELECT 'a\n\\b';").sql == "SELECT 'a\n\\b'");
    CHECK(only_statement("CREATE NOVELTY x;").sql == "CREATE NOVELTY x");
    CHECK(only_statement("SELECT '\xe4';").sql == "SELECT '\xe4'");
}

TEST_CASE("DumpScript.LeavesOutOnlyUnusedMonitoringExtensions") {
    const std::string name = "pg_stat_statements";
    const std::string script =
        "CREATE EXTENSION " + name + "; COMMENT ON EXTENSION " + name + " IS '';";
    CHECK(can_leave_out(parse_dump_script(script), name));
    CHECK_FALSE(can_leave_out(parse_dump_script(script + "CREATE VIEW v AS TABLE " + name), name));
    CHECK_FALSE(can_leave_out(parse_dump_script("CREATE EXTENSION postgis"), "postgis"));
    CHECK(
        list_without(
            "2; 3079 9 EXTENSION - x \n3; 0 0 COMMENT - EXTENSION x \n4; 1259 8 TABLE public t x",
            {"x"}
        ) == "4; 1259 8 TABLE public t x"
    );
}

}  // namespace

}  // namespace tapline::backup
