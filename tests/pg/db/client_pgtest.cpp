// What Session adds to libpqxx: error codes, scripts that control transactions, and decoded rows.
#include <catch2/catch.hpp>

#include "central/db/pg/decode.hpp"
#include "common/error.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

class ClientFixture {
  protected:
    [[nodiscard]] pg::Session& session() { return session_; }

    /// Returns "<code> <SQLSTATE>", or "" if the call succeeds.
    template <typename Call>
    static std::string failure_of(const Call& call) {
        try {
            call();
        } catch (const Error& error) {
            return error.sqlstate().empty() ? error.code() : error.code() + " " + error.sqlstate();
        }
        return "";
    }

    std::string run_failure(std::string_view sql) {
        return failure_of([&] { session_.run(sql); });
    }

    template <typename T>
    std::string decode_failure(std::string_view sql) {
        return failure_of([&] { (void)pg::decode_all<T>(session_.run(sql)); });
    }

    void terminate_backend() {
        database_.connect().query("SELECT pg_terminate_backend($1, 60000)", session_.backend_pid());
    }

  private:
    TestDatabase database_{TestDatabase::Schema::empty};
    pg::Session session_ = database_.connect();
};

struct DecodedKeg {
    std::string name;
    std::optional<int> volume_ml;
};

struct DecodedTap {
    std::string_view label;
    DecodedKeg keg;
    bool open = false;
    double share = 0;
    pg::Bytes token;
    std::array<std::uint8_t, 2> hash{};
    std::chrono::seconds age{};
};

}  // namespace

TEST_CASE_METHOD(ClientFixture, "Error codes use the fields that libpqxx drops", "[pg]") {
    CHECK(run_failure("SELECT FROM missing") == "statement_unfit 42P01");
    CHECK(run_failure("DO 'BEGIN PERFORM FROM missing; END'") == "statement_failed 42P01");
    CHECK(failure_of([&] {
              session().query("SELECT $1::int, $2::int", 1);
          }) == "statement_unfit 08P01");

    constexpr pg::Statement select_all{"select_all", "SELECT * FROM t"};
    session().run("CREATE TABLE t (id int)");
    session().exec(select_all);
    session().run("ALTER TABLE t ADD name text");
    CHECK(failure_of([&] { session().exec(select_all); }) == "stale_plan 0A000");

    session().run("SET ROLE pg_monitor");
    CHECK(run_failure("SELECT FROM t") == "insufficient_privilege 42501");
    CHECK(run_failure("DO 'BEGIN PERFORM FROM t; END'") == "statement_failed 42501");
}

TEST_CASE_METHOD(ClientFixture, "An error's message is PostgreSQL's own", "[pg]") {
    constexpr pg::Statement divide{"divide", "SELECT 1 / $1::int"};
    CHECK_THROWS_WITH(session().exec(divide, 0), "ERROR:  division by zero");
}

TEST_CASE_METHOD(ClientFixture, "A script may begin and end transactions itself", "[pg]") {
    CHECK(
        session().run("BEGIN; CREATE TABLE t (id int); INSERT INTO t VALUES (1), (2)").affected() ==
        2
    );
    CHECK(session().in_transaction());
    {
        const pg::Savepoint savepoint(session());
        session().run("DELETE FROM t");
    }
    session().run("COMMIT");
    {
        const pg::Transaction transaction(session());
        const pg::Savepoint savepoint(session());
        session().run("INSERT INTO t VALUES (3); COMMIT");
        CHECK_FALSE(session().in_transaction());
    }
    CHECK(session().run("TABLE t").rows() == 3);
}

// NOLINTNEXTLINE(readability-function-size): Catch2's macros add the levels.
TEST_CASE_METHOD(ClientFixture, "A failed BEGIN or RELEASE is rolled back", "[pg]") {
    CHECK_THROWS_AS(pg::Transaction(session(), "SELECT 1 / 0"), Error);
    REQUIRE_FALSE(session().in_transaction());
    CHECK(failure_of([&] { const pg::Savepoint outside(session()); }) == "statement_failed 25P01");

    pg::Transaction transaction(session());
    {
        pg::Savepoint savepoint(session());
        CHECK(run_failure("SELECT 1 / 0") == "statement_failed 22012");
        CHECK(failure_of([&] { savepoint.release(); }) == "statement_failed 25P02");
    }
    CHECK_NOTHROW(transaction.commit());
}

TEST_CASE_METHOD(ClientFixture, "Savepoints that were rolled back do not pile up", "[pg]") {
    const pg::Transaction transaction(session());
    for (int i = 0; i < 3; ++i) {
        const pg::Savepoint savepoint(session());
    }
    // A write gives each open level a transaction id.
    session().run("CREATE TABLE t ()");
    CHECK(
        session()
            .run("SELECT FROM pg_locks WHERE locktype = 'transactionid' AND pid = pg_backend_pid()")
            .rows() == 1
    );
}

TEST_CASE_METHOD(ClientFixture, "A rollback reports a lost connection", "[pg]") {
    pg::Transaction transaction(session());
    pg::Savepoint savepoint(session());
    terminate_backend();
    CHECK(failure_of([&] { savepoint.rollback(); }).starts_with("connection_lost"));
    CHECK(failure_of([&] { transaction.commit(); }) == "in_doubt");
}

TEST_CASE_METHOD(ClientFixture, "COPY in a script is refused and closes the session", "[pg]") {
    const pg::Transaction transaction(session(), "CREATE TABLE t AS SELECT 1");
    const pg::Savepoint savepoint(session());
    const char* copy = GENERATE("COPY t FROM STDIN", "COPY t TO STDOUT; SELECT 1");
    CHECK(run_failure(copy) == "statement_failed 0A000");
    CHECK_FALSE(session().is_open());
    CHECK(run_failure("SELECT 1") == "connection_lost");
    CHECK(failure_of([&] { const pg::Savepoint late(session()); }) == "connection_lost");
    session().cancel();
}

TEST_CASE_METHOD(ClientFixture, "A script may set any client encoding", "[pg]") {
    const pg::Result encodings = session().run(
        "SELECT pg_encoding_to_char(contoencoding) FROM pg_conversion "
        "WHERE conforencoding = pg_char_to_encoding('UTF8') UNION SELECT 'SQL_ASCII'"
    );
    REQUIRE(encodings.rows() > 30);
    for (const pg::Row row : encodings) {
        CHECK_NOTHROW(
            session().query("SELECT set_config('client_encoding', $1, false)", row.text(0))
        );
    }
    CHECK(session().run("SET client_encoding = LATIN1; SELECT chr(228)")[0].text(0) == "\xe4");
}

TEST_CASE_METHOD(ClientFixture, "An array is quoted if any one element needs it", "[pg]") {
    std::vector<std::string> texts{"", "NULL", "nUlL", "nulls", " a", "a ", "a  b", "\u00a0"};
    for (int code = 1; code < 128; ++code) {
        texts.push_back({static_cast<char>(code), 'x', static_cast<char>(code)});
    }
    for (const std::string& text : texts) {
        pg::ArrayBuilder array;
        array.text(text);
        std::vector<std::optional<std::string>> expected{text};
        for (int i = 0; i < 20; ++i) {
            array.null();
            expected.emplace_back();
        }
        const pg::Result rows = session().query("SELECT unnest($1::text[])", array);
        CHECK(pg::decode_all<std::optional<std::string>>(rows) == expected);
    }
}

TEST_CASE_METHOD(ClientFixture, "A row is decoded into a struct in column order", "[pg]") {
    const pg::Result result = session().run(R"sql(
        VALUES ('left', 'Pils', 500, true, 0.25, '\x00ff'::bytea, '\x0102'::bytea, 7),
               (NULL, NULL, NULL, false, 1, NULL, '\x0304', 0))sql");
    const auto taps = pg::decode_all<DecodedTap>(result);
    REQUIRE(taps.size() == 2);
    CHECK(taps[0].label == "left");
    CHECK(taps[0].keg.name == "Pils");
    CHECK(taps[0].keg.volume_ml == 500);
    CHECK(taps[0].open);
    CHECK(taps[0].share == 0.25);
    CHECK(taps[0].token.value == std::string{'\0', '\xff'});
    CHECK(taps[0].hash[1] == 2);
    CHECK(taps[0].age.count() == 7);
    CHECK(taps[1].keg.name.empty());
    CHECK_FALSE(taps[1].keg.volume_ml);
}

TEST_CASE_METHOD(ClientFixture, "Decoding refuses a row that doesn't fit", "[pg]") {
    CHECK(decode_failure<DecodedKeg>("SELECT 'a', 2147483647").empty());
    CHECK(decode_failure<DecodedKeg>("SELECT 'a', 2147483648") == "result_type");
    CHECK(decode_failure<DecodedKeg>("SELECT 'a'") == "result_type");
    CHECK(decode_failure<DecodedKeg>("SELECT 'a', 1, 2") == "result_type");
    CHECK(decode_failure<int>("SELECT NULL") == "result_type");
    CHECK(decode_failure<pg::Bytes>(R"(SELECT '\xzz')") == "result_type");
    CHECK(decode_failure<pg::Bytes>(R"(SELECT '\x1')") == "result_type");
    CHECK(decode_failure<std::array<std::uint8_t, 2>>(R"(SELECT '\x01')") == "result_type");
}

}  // namespace tapline::test
