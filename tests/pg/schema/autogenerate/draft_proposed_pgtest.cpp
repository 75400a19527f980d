// Drafts that change or remove objects, their open decisions, and the command's refusals.
#include <algorithm>
#include <filesystem>
#include <fstream>

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/json_text.hpp"
#include "tests/pg/schema/autogenerate/lab.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using Names = std::vector<std::string>;

constexpr const char* guests_sql =
    "CREATE TABLE guests (guest_id integer PRIMARY KEY, name varchar(20) NOT NULL, level integer "
    "DEFAULT 1,"
    " CONSTRAINT fair CHECK (level > 0)); CREATE INDEX by_name ON guests (name); COMMENT ON TABLE "
    "guests IS 'g'; "
    "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE FUNCTION f() RETURNS int LANGUAGE sql AS "
    "'SELECT 1'; "
    "CREATE VIEW v AS SELECT guest_id FROM guests; CREATE SEQUENCE s;";

struct Proposal {
    const char* name;
    const char* change;
    const char* decision;  ///< The object that needs a decision, or null.
    const char* sql;       ///< A part of the draft.
};

const Proposal cases[] = {
    {"a table that is gone",
     "DROP VIEW v; DROP TABLE guests",
     "table guests",
     "DROP TABLE public.guests;"},
    {"a column that is gone",
     "ALTER TABLE guests DROP level",
     "table guests column level",
     "ALTER TABLE public.guests DROP COLUMN level;"},
    {"a constraint that is gone",
     "ALTER TABLE guests DROP CONSTRAINT fair",
     nullptr,
     "ALTER TABLE public.guests DROP CONSTRAINT fair;"},
    {"an index, a sequence, a function and a view that are gone",
     "DROP INDEX by_name; DROP SEQUENCE s; DROP FUNCTION f(); DROP VIEW v",
     "sequence s",
     "DROP FUNCTION public.f();"},
    {"a type of a column",
     "DROP VIEW v; ALTER TABLE guests ALTER guest_id TYPE bigint",
     nullptr,
     "ALTER TABLE public.guests ALTER COLUMN guest_id TYPE bigint;"},
    {"a longer text",
     "ALTER TABLE guests ALTER name TYPE varchar(40)",
     nullptr,
     "ALTER TABLE public.guests ALTER COLUMN name TYPE character varying(40);"},
    {"NOT NULL on a column that exists",
     "ALTER TABLE guests ALTER level SET NOT NULL",
     nullptr,
     "ALTER TABLE public.guests ALTER COLUMN level SET NOT NULL;"},
    {"NOT NULL taken away, and another default",
     "ALTER TABLE guests ALTER name DROP NOT NULL, ALTER level SET DEFAULT 2",
     nullptr,
     "ALTER TABLE public.guests ALTER COLUMN level SET DEFAULT 2;"},
    {"a default that is gone",
     "ALTER TABLE guests ALTER level DROP DEFAULT",
     nullptr,
     "ALTER TABLE public.guests ALTER COLUMN level DROP DEFAULT;"},
    {"a default that fits the new type alone",
     "ALTER TABLE guests ALTER name TYPE integer USING 1, ALTER name SET DEFAULT 7",
     "table guests column name",
     "ALTER TABLE public.guests ALTER COLUMN name SET DEFAULT 7;"},
    {"a comment that is gone",
     "COMMENT ON TABLE guests IS NULL",
     nullptr,
     "COMMENT ON TABLE public.guests IS NULL;"},
    {"another check",
     "ALTER TABLE guests DROP CONSTRAINT fair, ADD CONSTRAINT fair CHECK (level > 1)",
     nullptr,
     "ALTER TABLE public.guests ADD CONSTRAINT fair CHECK ((level > 1)) NOT VALID;"},
    {"another function",
     "CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql AS $$ SELECT 2 -- tapline: "
     "upgrade\n$$",
     nullptr,
     "CREATE OR REPLACE FUNCTION public.f()"},
    {"another view",
     "CREATE OR REPLACE VIEW v AS SELECT guest_id + 0 AS guest_id FROM guests",
     nullptr,
     "CREATE OR REPLACE VIEW public.v AS"},
    {"another index",
     "DROP INDEX by_name; CREATE INDEX by_name ON guests (name, level)",
     nullptr,
     "CREATE INDEX CONCURRENTLY by_name ON public.guests USING btree (name, level);"},
    {"values of an enumeration in another order",
     "DROP TYPE mood; CREATE TYPE mood AS ENUM ('ok', 'sad')",
     nullptr,
     "CREATE TYPE public.mood AS ENUM ('ok', 'sad');"},
    {"a value of an enumeration that is gone",
     "DROP TYPE mood; CREATE TYPE mood AS ENUM ('sad')",
     "type mood",
     "CREATE TYPE public.mood AS ENUM ('sad');"},
    {"a renamed column",
     "ALTER TABLE guests RENAME level TO guest_level",
     "table guests column level",
     "ALTER TABLE public.guests RENAME COLUMN level TO guest_level;"},
    {"a renamed table",
     "ALTER TABLE guests RENAME TO guest",
     "table guests",
     "ALTER TABLE public.guests RENAME TO guest;"},
    {"a renamed index",
     "ALTER INDEX by_name RENAME TO of_name",
     nullptr,
     "ALTER INDEX public.by_name RENAME TO of_name;"},
    {"a renamed constraint",
     "ALTER TABLE guests RENAME CONSTRAINT fair TO just",
     nullptr,
     "ALTER TABLE public.guests RENAME CONSTRAINT fair TO just;"},
    {"an owner",
     "ALTER SEQUENCE s OWNER TO proposed_alice",
     nullptr,
     "ALTER SEQUENCE public.s OWNER TO proposed_alice;"},
    {"rights taken away",
     "REVOKE ALL ON FUNCTION f() FROM PUBLIC",
     nullptr,
     "REVOKE EXECUTE ON FUNCTION public.f() FROM PUBLIC;"},
    {"row security of a table that exists",
     "ALTER TABLE guests ENABLE ROW LEVEL SECURITY",
     nullptr,
     "ALTER TABLE public.guests ENABLE ROW LEVEL SECURITY;"},
    {"a generated column of a table that exists",
     "ALTER TABLE guests ADD twice int GENERATED ALWAYS AS (level * 2) STORED",
     nullptr,
     "ALTER TABLE public.guests ADD COLUMN twice integer GENERATED"},
    {"an identity of a table that exists, and what stands on it",
     "ALTER TABLE guests ADD nr int GENERATED ALWAYS AS IDENTITY; CREATE INDEX by_nr ON guests "
     "(nr); "
     "CREATE VIEW w AS SELECT nr FROM guests",
     nullptr,
     "CREATE VIEW public.w AS"},
    {"an exclusion of a table that exists",
     "ALTER TABLE guests ADD EXCLUDE USING btree (name WITH =)",
     nullptr,
     "ALTER TABLE public.guests ADD CONSTRAINT guests_name_excl"},
};

std::string all_text(const Drafted& drafted) {
    std::string text;
    for (const std::string& each : drafted.files) {
        text += each;
    }
    return text;
}

Names sorted(Names names) {
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

/// A directory with one empty revision, for the verb's own manners.
class Project {
  public:
    Project() : path_(fs::temp_directory_path() / fmt::format("tapline-dp-{}", getpid())) {
        fs::remove_all(path_);
        fs::create_directories(path_ / "app");
        std::ofstream(path_ / "app/0001_head.sql")
            << "-- head\n-- Revision ID: 0001\n-- Revises:\n-- Create Date: 2026-01-01\n\n"
               "-- tapline: upgrade\nCREATE TABLE g (id int);\n-- tapline: downgrade\nDROP TABLE "
               "g;\n";
    }

    ~Project() { fs::remove_all(path_); }

    Project(const Project&) = delete;
    Project& operator=(const Project&) = delete;

    [[nodiscard]] Outcome run(Names arguments, const std::string& url) const {
        arguments.insert(arguments.end(), {"--dir", path_.string(), "--lineage", "app", "--json"});
        return run_central(arguments, url);
    }

    [[nodiscard]] std::size_t files() const {
        return static_cast<std::size_t>(
            std::distance(fs::directory_iterator(path_ / "app"), fs::directory_iterator())
        );
    }

    [[nodiscard]] std::string path() const { return path_.string(); }

  private:
    fs::path path_;
};

const Names autogenerate{"revision", "-m", "x", "--rev-id", "dddd", "--autogenerate"};

}  // namespace

TEST_CASE("Draft.ChangesRunBothWaysAndOnlyRenamesAndDataLossNeedADecision") {
    static const bool role = [] {
        PgCluster::shared().connect("postgres").run("CREATE ROLE proposed_alice");
        return true;
    }();
    CHECK(role);
    for (std::size_t number = 0; number < std::size(cases); number += draft_stride()) {
        const Proposal& each = cases[number];
        DYNAMIC_SECTION(each.name) {
            const Drafted drafted = draft_of(guests_sql, each.change, Proposals::accept);
            check_sound(drafted);
            INFO(all_text(drafted));
            CHECK(
                (each.decision == nullptr ? drafted.accepted.empty()
                                          : std::ranges::contains(drafted.accepted, each.decision))
            );
            CHECK(all_text(drafted).find(each.sql) != std::string::npos);
        }
    }
}

TEST_CASE("Draft.ANewNotNullColumnWithoutADefaultIsBlockedByLint") {
    const Drafted drafted =
        draft_of("CREATE TABLE g (id int);", "ALTER TABLE g ADD x int NOT NULL");
    INFO(all_text(drafted));
    CHECK_FALSE(drafted.proven);
    CHECK_FALSE(drafted.blocking.empty());
}

TEST_CASE("Draft.ANewSerialColumnNumbersTheExistingRows") {
    check_sound(draft_of(
        "CREATE TABLE g (id int); INSERT INTO g VALUES (7), (7);",
        "ALTER TABLE g ADD nr serial UNIQUE",
        Proposals::accept
    ));
}

TEST_CASE("Draft.ProposesEveryStepOfWhatStandsOnAProposal") {
    const Drafted drafted = draft_of(
        "CREATE TABLE guests (id int PRIMARY KEY, name text); "
        "CREATE TABLE tabs (id int, guest int);",
        "ALTER TABLE guests RENAME TO visitors; "
        "ALTER TABLE tabs ADD CONSTRAINT of_guest FOREIGN KEY (guest) REFERENCES visitors; "
        "ALTER TABLE tabs ADD CONSTRAINT c CHECK (id > 0)"
    );
    INFO(all_text(drafted));
    CHECK(drafted.proven);
    CHECK_FALSE(drafted.blocking.empty());
    CHECK(sorted(drafted.proposed) == Names{"table guests", "table tabs constraint of_guest"});
    CHECK(sorted(drafted.written) == Names{"table tabs constraint c"});
}

TEST_CASE("Draft.ChangesPartitionedTablesThatExist") {
    check_sound(draft_of(
        R"sql(CREATE TABLE g (id int PRIMARY KEY);
        CREATE TABLE p (id int, at date NOT NULL) PARTITION BY RANGE (at);
        CREATE TABLE p_rest PARTITION OF p DEFAULT;)sql",
        R"sql(CREATE INDEX by_id ON p (id);
        ALTER TABLE p ADD CONSTRAINT once UNIQUE (id, at);
        ALTER TABLE p ADD CONSTRAINT of_g FOREIGN KEY (id) REFERENCES g;
        CREATE TABLE p_2026 PARTITION OF p FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
        ALTER TABLE p ADD note text, ADD CONSTRAINT c CHECK (id > 0))sql",
        Proposals::accept
    ));
}

TEST_CASE("Draft.IsTriedOnAPrivateServerWithoutCreatedb") {
    const Project project;
    const TestDatabase database(TestDatabase::Schema::empty);
    REQUIRE(project.run({"upgrade", "head"}, database.url()).code == 0);
    REQUIRE(
        run_central({"snapshot", "--dir", project.path(), "--lineage", "app"}, database.url())
            .code == 0
    );
    pg::Session session = database.connect();
    session.run(
        "CREATE TABLE h (id int); CREATE ROLE draft_modest LOGIN PASSWORD 'x'; GRANT SELECT ON ALL "
        "TABLES IN "
        "SCHEMA public TO draft_modest; REVOKE SELECT ON g, h FROM draft_modest"
    );
    const std::string modest = database.url() + " user=draft_modest";
    const Outcome made = project.run(autogenerate, modest);
    INFO(made.out << made.err << modest);
    REQUIRE(made.code == 0);
    CHECK(parse_json(made.out)["tried"] == true);
}

TEST_CASE("Draft.OfProposalsAloneRefusesToRun") {
    const Project project;
    const TestDatabase database(TestDatabase::Schema::empty);
    REQUIRE(project.run({"upgrade", "head"}, database.url()).code == 0);
    database.connect().run("DROP TABLE g");
    const Outcome made = project.run(autogenerate, database.url());
    CHECK(made.code == 0);
    const json revisions = parse_json(made.out)["revisions"];
    REQUIRE(revisions.size() == 1);
    CHECK(revisions[0]["written"] == json::array());
    CHECK(revisions[0]["proposed"][0]["object"] == "table g");
    CHECK(revisions[0]["revises"] == json{"0001"});
    const Outcome run = project.run({"upgrade", "head"}, database.url());
    CHECK(run.code == 3);
    CHECK(parse_json(run.out)["error"]["kind"] == "lint");
    CHECK(run_central({"lint", revisions[0]["file"]}, "").code == 1);
}

TEST_CASE("Draft.WithoutADifferenceWritesNothing") {
    const Project project;
    const TestDatabase database(TestDatabase::Schema::empty);
    REQUIRE(project.run({"upgrade", "head"}, database.url()).code == 0);
    const Outcome made = project.run(autogenerate, database.url());
    CHECK(made.code == 0);
    const json body = parse_json(made.out);
    CHECK(body["revisions"] == json::array());
    CHECK(body["compared"].get<std::string>().find("database " + database.name()) == 0);
    CHECK(project.files() == 1);
}

TEST_CASE("Draft.RefusesADatabaseThatStandsElsewhere") {
    const Project project;
    const TestDatabase database(TestDatabase::Schema::empty);
    Outcome made = project.run(autogenerate, database.url());
    CHECK(made.code == 3);
    const json error = parse_json(made.out)["error"];
    CHECK(error["kind"] == "not_at_head");
    CHECK(error["message"].get<std::string>().find("is at base") != std::string::npos);
    CHECK(project.files() == 1);
    made = run_central(
        {"revision", "-m", "x", "--autogenerate", "--upgrade-sql", "x", "--dir", project.path()},
        database.url()
    );
    CHECK(made.code == 2);
    CHECK(project.run(autogenerate, "").code == 2);
}

TEST_CASE("Draft.FromAFileRunsItInAnEmptyDatabase") {
    const Drafted drafted = draft_from(
        "CREATE TABLE guests (id int PRIMARY KEY);",
        "SELECT pg_catalog.set_config('search_path', '', false);\n"
        "CREATE TABLE public.guests (id int PRIMARY KEY, name text);\nCREATE TABLE public.tabs (id "
        "int);"
    );
    check_sound(drafted);
    CHECK(drafted.proposed.empty());
    CHECK(drafted.left.empty());
    CHECK(sorted(drafted.written) == Names{"table guests column name", "table tabs"});
}

TEST_CASE("Draft.FromAFileThatDoesNotRunNamesItsLine") {
    const Project project;
    const TestDatabase database(TestDatabase::Schema::empty);
    const std::string file = project.path() + "/schema.sql";
    std::ofstream(file
    ) << "\\restrict abc\nCREATE TABLE a (id int);\nCREATE TABLE b (id nonesuch);\n";
    const Outcome made =
        project.run({"revision", "-m", "x", "--from-schema", file}, database.url());
    CHECK(made.code == 5);
    CHECK(
        parse_json(made.out)["error"]["message"].get<std::string>().find("schema.sql line 3: ") !=
        std::string::npos
    );
    CHECK(project.files() == 1);
}

}  // namespace tapline::test
