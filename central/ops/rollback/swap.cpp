#include "central/ops/rollback/swap.hpp"

#include <atomic>
#include <chrono>
#include <thread>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view in_use = "55006";

// RenameDatabase() takes this lock first, and then waits 5 s for sessions to leave: nobody comes in
// any more, so whoever is ended now was the last.
constexpr std::string_view is_shut_sql = R"sql(
SELECT EXISTS (SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.objid AND d.datname = $1
    WHERE l.locktype = 'object' AND l.classid = 'pg_database'::regclass AND l.pid = $2::int
        AND l.mode = 'AccessExclusiveLock' AND l.granted)
)sql";
// Autovacuum has no user, and gives way by itself.
constexpr std::string_view end_sessions_sql =
    "SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity WHERE datname = $1 "
    "AND usesysid IS NOT NULL ORDER BY pid = $2::int) AS theirs";
constexpr std::string_view rename_sql =
    "SELECT format('ALTER DATABASE %I RENAME TO %I', $1::text, $2::text)";

void rename(pg::Session& session, const std::string& from, const std::string& to) {
    const pg::Result statement = session.query(rename_sql, from, to);
    session.run(statement[0].text(0));
}

/// Ends the sessions of a database as soon as `renamer` has shut it.
class Door {
  public:
    Door(const pg::ConnectOptions& server, std::string database, int renamer, int last)
        : session_(server), thread_([this, database = std::move(database), renamer, last] {
              try {
                  while (!gone_ && !session_.query(is_shut_sql, database, renamer)[0].boolean(0)) {
                      std::this_thread::sleep_for(std::chrono::milliseconds(5));
                  }
                  if (!gone_) {
                      session_.query(end_sessions_sql, database, last);
                  }
              } catch (const Error&) {
                  // Who renames is told that somebody is still in there.
                  gone_ = true;
              }
          }) {}

    ~Door() {
        gone_ = true;
        thread_.join();
    }

    Door(const Door&) = delete;
    Door& operator=(const Door&) = delete;

  private:
    std::atomic<bool> gone_ = false;
    pg::Session session_;
    std::thread thread_;
};

}  // namespace

void swap_databases(
    const pg::ConnectOptions& server,
    const std::string& live,
    const std::string& from,
    const std::string& kept_as,
    int last
) {
    pg::Session session(server);
    try {
        pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
        {
            const Door door(server, live, session.backend_pid(), last);
            rename(session, live, kept_as);
        }
        test_stop_at("swap.between");
        {
            const Door door(server, from, session.backend_pid(), 0);
            rename(session, from, live);
        }
        test_stop_at("swap.commit");
        transaction.commit();
        test_stop_at("swap.committed");
    } catch (const Error& error) {
        if (error.sqlstate() != in_use) {
            throw;
        }
        throw Error(
            ErrorKind::unreachable,
            "database_in_use",
            fmt::format("{} can't be renamed: {}", live, error.what()),
            "nothing was renamed; stop the clients whose sessions this role can't end, then run "
            "this again",
            error.sqlstate()
        );
    }
}

}  // namespace tapline::change
