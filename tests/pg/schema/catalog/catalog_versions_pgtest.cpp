// What PostgreSQL 18 has added to schemas, and how the programs of a version are found.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/pg/process.hpp"
#include "central/db/pg/programs.hpp"
#include "common/error.hpp"
#include "tests/pg/schema/catalog/rich.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/skip.hpp"

namespace tapline::test {

namespace {

bool server_has_18() {
    return PgCluster::shared().connect("postgres").server_version() >= 180'000;
}

constexpr const char* schema_of_18 = R"sql(
CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL, b int CONSTRAINT chosen NOT NULL, c int, old int NOT NULL,
    twice int GENERATED ALWAYS AS (id * 2) STORED, thrice int GENERATED ALWAYS AS (id * 3) VIRTUAL,
    parent int REFERENCES t, size varchar(5) CHECK (size IN ('s', 'l')) NOT ENFORCED);
ALTER TABLE t ADD NOT NULL c NOT VALID;
ALTER TABLE t RENAME old TO renamed;
CREATE TABLE p (a int CONSTRAINT of_parent NOT NULL, b int) PARTITION BY LIST (a);
CREATE TABLE p1 (a int CONSTRAINT of_child NOT NULL, b int);
ALTER TABLE p ATTACH PARTITION p1 FOR VALUES IN (1);
ALTER TABLE p ADD NOT NULL b NOT VALID;
CREATE TABLE price (id int4range, days daterange, PRIMARY KEY (id, days WITHOUT OVERLAPS));
CREATE TABLE offer (id int4range, days daterange, CONSTRAINT once UNIQUE (id, days),
    FOREIGN KEY (id, PERIOD days) REFERENCES price (id, PERIOD days));
CREATE PUBLICATION feed;
)sql";

/// Returns "object: attribute" for each difference that `sql` makes.
std::string differences_after(const CopyOf& original, const std::string& sql) {
    const CopyOf copy(original.name());
    copy.connect().run(sql);
    std::string text;
    for (const catalog::Finding& finding :
         catalog::compare(read(original.name()), read(copy.name()))) {
        for (const std::string& name : catalog::attribute_names(finding.expected, finding.found)) {
            text += fmt::format("{}: {}", finding.object, name);
        }
    }
    return text;
}

/// Replaces PATH with directories of scripts that stand for versions which nobody has installed.
class ProgramsOnPath {
  public:
    ProgramsOnPath() {
        const char* path = std::getenv("PATH");
        saved_ = path == nullptr ? "" : path;
    }

    ~ProgramsOnPath() {
        setenv("PATH", saved_.c_str(), 1);
        std::error_code ignored;
        std::filesystem::remove_all(root_, ignored);
    }

    ProgramsOnPath(const ProgramsOnPath&) = delete;
    ProgramsOnPath& operator=(const ProgramsOnPath&) = delete;

    std::filesystem::path add(const std::string& version, const char* ending = "") {
        std::filesystem::path directory = root_ / version;
        std::filesystem::create_directories(directory);
        for (const char* name : {"pg_dump", "pg_restore", "postgres", "initdb"}) {
            std::ofstream(directory / name)
                << fmt::format("#!/bin/sh\necho '{} (PostgreSQL) {}'\n{}\n", name, version, ending);
            std::filesystem::permissions(directory / name, std::filesystem::perms::owner_all);
        }
        path_ += ":" + directory.string();
        setenv("PATH", path_.c_str(), 1);
        return directory;
    }

  private:
    std::filesystem::path root_ =
        std::filesystem::temp_directory_path() / fmt::format("tapline-path-{}", getpid());
    std::string saved_;
    std::string path_;
};

}  // namespace

TEST_CASE("Each feature of PostgreSQL 18 causes exactly one finding", "[versions][may_skip]") {
    SKIP_UNLESS(server_has_18(), "PostgreSQL 18")
    const CopyOf original("template0");
    original.connect().run(schema_of_18);
    const std::pair<const char*, const char*> cases[] = {
        {"ALTER TABLE t DROP twice, ADD twice int GENERATED ALWAYS AS (id * 2)",
         "table t column twice: virtual"},
        {"ALTER TABLE t DROP thrice, ADD thrice int GENERATED ALWAYS AS (id * 4)",
         "table t column thrice: generated"},
        {"ALTER TABLE t ALTER c SET NOT NULL", "table t column c: not null valid"},
        {"ALTER TABLE p VALIDATE CONSTRAINT p_b_not_null", "table p column b: not null valid"},
        {"ALTER TABLE t RENAME CONSTRAINT chosen TO b_not_null", "table t column b: not null name"},
        {"ALTER TABLE t ALTER CONSTRAINT t_a_not_null NO INHERIT",
         "table t column a: not null inherit"},
        {"COMMENT ON CONSTRAINT chosen ON t IS 'why'", "table t column b: not null comment"},
        {"ALTER TABLE t ALTER renamed DROP NOT NULL, ALTER renamed SET NOT NULL", ""},
        {"ALTER TABLE t ALTER CONSTRAINT t_parent_fkey NOT ENFORCED",
         "table t constraint t_parent_fkey: definition"},
        {"ALTER TABLE t DROP CONSTRAINT t_size_check, ADD CHECK (size IN ('s', 'l'))",
         "table t constraint t_size_check: definition"},
        {"ALTER TABLE t DROP CONSTRAINT t_size_check, ADD CHECK (size IN ('s', 'm')) NOT ENFORCED",
         "table t constraint t_size_check: definition"},
        {"ALTER TABLE offer DROP CONSTRAINT once, ADD CONSTRAINT once UNIQUE (id, days WITHOUT "
         "OVERLAPS)",
         "table offer constraint once: definition"},
        {"ALTER PUBLICATION feed SET (publish_generated_columns = stored)",
         "publication feed: generated columns"},
        {"ALTER DEFAULT PRIVILEGES GRANT SELECT ON LARGE OBJECTS TO PUBLIC",
         "default privileges of @owner on large objects: privileges"},
    };
    for (const auto& change : cases) {
        INFO(change.first);
        CHECK(differences_after(original, change.first) == change.second);
    }
}

TEST_CASE(
    "The features of PostgreSQL 18 are equal after a dump and restore", "[versions][may_skip]"
) {
    SKIP_UNLESS(server_has_18(), "PostgreSQL 18")
    const CopyOf original("template0");
    const CopyOf restored("template0");
    original.connect().run(schema_of_18);
    dump_and_restore(original.name(), restored.name());
    const auto findings = catalog::compare(read(original.name()), read(restored.name()));
    INFO(shown(findings));
    CHECK(findings.empty());
}

TEST_CASE("Programs on PATH are chosen by the version that they report", "[versions]") {
    ProgramsOnPath path;
    path.add("90.1");
    const auto newer = path.add("93beta1");
    path.add("91.0", "exit 1");
    const auto exact = path.add("91.2");
    CHECK(pg::client_programs(91) == exact);
    CHECK(pg::client_programs(92) == newer);
    CHECK(pg::postgres_programs("91") == exact);
    CHECK_THROWS_AS(pg::postgres_programs("92"), Error);
    if (is_long_run()) {
        path.add("94.0", "exec /bin/sleep 600");
    }
    CHECK_THROWS_AS(pg::client_programs(94), Error);
}

}  // namespace tapline::test
