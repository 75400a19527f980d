#include <catch2/catch.hpp>

#include "central/db/pg/pipeline.hpp"
#include "common/error.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

constexpr pg::Statement insert_note{"insert_note", "INSERT INTO notes VALUES ($1::int, $2::text)"};
constexpr pg::Statement count_notes{"count_notes", "SELECT count(*) FROM notes"};
constexpr pg::Statement end_backend_if{
    "end_backend_if",
    "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(30) WHERE $1::boolean"};

struct PipelineFixture {
    TestDatabase database{TestDatabase::Schema::empty};
    pg::Session session = database.connect();

    /// Preparing a statement sends the queue, so all are prepared here.
    PipelineFixture() {
        session.run("CREATE TABLE notes (id int PRIMARY KEY, body text)");
        const pg::Transaction transaction(session);
        session.exec(insert_note, 0, nullptr);
        session.exec(count_notes);
        session.exec(end_backend_if, false);
    }

    pg::Pending insert(int id, const std::string& body = "") {
        return pg::enqueue(session, insert_note, id, body);
    }

    [[nodiscard]] std::int64_t committed_notes() const {
        return database.connect().exec(count_notes)[0].integer(0);
    }

    static std::string commit_failure(pg::Transaction& transaction) {
        try {
            transaction.commit();
        } catch (const Error& error) {
            transaction.rollback();
            return error.code() + " " + error.sqlstate();
        }
        return "";
    }
};

}  // namespace

TEST_CASE_METHOD(PipelineFixture, "Queued statements run in order, and before any other", "[pg]") {
    pg::Transaction transaction(session, pg::QueuedBegin{});
    const pg::Pending first = insert(1);
    const pg::Pending counted = pg::enqueue(session, count_notes);
    pg::enqueue(session, insert_note, 2, nullptr);
    CHECK(session.run("SELECT id FROM notes WHERE body IS NULL")[0].integer(0) == 2);
    CHECK(first.get().affected() == 1);
    CHECK(counted.get()[0].integer(0) == 1);
    CHECK(counted.get_current()[0].integer(0) == 2);
    CHECK(committed_notes() == 0);
    insert(3);
    transaction.commit();
    CHECK(committed_notes() == 3);
    insert(4);
    CHECK(committed_notes() == 4);
}

TEST_CASE_METHOD(PipelineFixture, "A failed check or statement prevents the COMMIT", "[pg]") {
    const bool check_fails = GENERATE(true, false);
    const bool statement_fails = GENERATE(true, false);
    pg::Transaction transaction(session, pg::QueuedBegin{});
    insert(1).then([check_fails](const pg::Result&) {
        if (check_fails) {
            throw Error(ErrorKind::pg, "swallowed", "wrong count", "", "P0002");
        }
    });
    insert(statement_fails ? 1 : 2);
    insert(3);
    const std::string otherwise = statement_fails ? "statement_failed 23505" : "";
    CHECK(commit_failure(transaction) == (check_fails ? "swallowed P0002" : otherwise));
    CHECK(session.exec(count_notes)[0].integer(0) == (check_fails || statement_fails ? 0 : 3));
}

TEST_CASE_METHOD(PipelineFixture, "A rollback drops only its own queued statements", "[pg]") {
    {
        const pg::Transaction abandoned(session, pg::QueuedBegin{});
        insert(1);
    }
    REQUIRE_FALSE(session.in_transaction());
    pg::Transaction transaction(session, pg::QueuedBegin{});
    insert(2);
    {
        const pg::Savepoint abandoned(session);
        insert(3);
    }
    {
        pg::Savepoint released(session);
        insert(4);
        released.release();
        insert(5);
    }
    transaction.commit();
    CHECK(session.run("SELECT array_agg(id ORDER BY id) FROM notes")[0].text(0) == "{2,4,5}");
}

TEST_CASE_METHOD(PipelineFixture, "A connection lost in a pipeline leaves no doubt", "[pg]") {
    pg::Transaction transaction(session, pg::QueuedBegin{});
    insert(1);
    pg::enqueue(session, end_backend_if, true);
    insert(2);
    CHECK(commit_failure(transaction) == "connection_lost 57P01");
    CHECK_FALSE(session.is_open());
    CHECK(committed_notes() == 0);
    pg::Transaction next(session, pg::QueuedBegin{});
    CHECK(commit_failure(next) == "connection_lost ");
}

TEST_CASE_METHOD(PipelineFixture, "A queue is sent before it outgrows one write", "[pg]") {
    const pg::Transaction transaction(session);
    int sent = 0;
    const auto count = [&sent](const pg::Result&) { ++sent; };
    insert(1, std::string(3'900, 'x')).then(count);
    insert(2, std::string(3'900, 'x')).then(count);
    CHECK(sent == 0);
    insert(3, std::string(100, 'x')).then(count);
    CHECK(sent == 2);
    insert(4, std::string(1'000'000, 'x')).then(count);
    CHECK(sent == 3);
    insert(5);
    CHECK(sent == 4);
}

}  // namespace tapline::test
