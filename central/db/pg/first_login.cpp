#include "central/db/pg/first_login.hpp"

#include <map>
#include <mutex>

#include <fmt/format.h>

#include "central/db/pg/hosts.hpp"

namespace tapline::pg {

namespace {

constexpr std::string_view warns_of_collation_sql = R"sql(
SELECT count(*) > 0 FROM pg_catalog.pg_database WHERE datname = current_database()
    AND datcollversion <> coalesce(pg_database_collation_actual_version(oid), '')
)sql";

struct CheckedUrls {
    std::mutex mutex;
    std::map<std::string, bool> warns;
};

CheckedUrls& checked_urls() {
    static CheckedUrls urls;
    return urls;
}

bool changes_sessions(Connection& connection, int first_pid) {
    // Others may take the server's session from the pool in between.
    constexpr int attempts = 5;
    const auto other = open_handle(settings_of(connection.options()));
    for (int i = 0; i < attempts && other->is_open(); ++i) {
        // No answer means that the pool is full, although a shared session would be idle now.
        const auto theirs =
            other->query_row("BEGIN; SELECT pg_backend_pid()", std::chrono::seconds(2));
        const bool is_shared =
            (!theirs.empty() && theirs.front() == std::to_string(first_pid)) ||
            connection.run("SELECT pg_backend_pid()").one_field().as<int>() != first_pid;
        static_cast<void>(other->query_row("ROLLBACK", std::chrono::seconds(2)));
        if (is_shared) {
            return true;
        }
    }
    return false;
}

}  // namespace

void check_first_login(Connection& connection) {
    CheckedUrls& checked = checked_urls();
    const std::string& url = connection.options().url;
    if (const std::lock_guard lock(checked.mutex); checked.warns.contains(url)) {
        return;
    }
    const std::string sql = fmt::format(
        "SELECT pg_backend_pid(), ({})",
        connection.server_version() >= 150'000 ? warns_of_collation_sql : "false"
    );
    const pqxx::row row = connection.run(sql).one_row();
    const int pid = row[0].as<int>();
    if (pid != connection.client().backendpid() && changes_sessions(connection, pid)) {
        throw Error(
            ErrorKind::refused,
            "transaction_pool",
            "DATABASE_URL points to a pooler that changes the session with each transaction",
            "connect to PostgreSQL itself, or give this database pool_mode=session (PgBouncer: "
            "bar = host=… pool_mode=session)"
        );
    }
    const std::lock_guard lock(checked.mutex);
    checked.warns[url] = row[1].as<bool>();
}

bool warns_at_login(const std::string& url) {
    CheckedUrls& checked = checked_urls();
    const std::lock_guard lock(checked.mutex);
    return checked.warns.contains(url) && checked.warns.at(url);
}

}  // namespace tapline::pg
