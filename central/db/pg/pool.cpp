#include "central/db/pg/pool.hpp"

#include "central/db/pg/url.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace {

constexpr const char* pid_sql = "SELECT pg_backend_pid()";
/// Others may take the server's session from the pool in between.
constexpr int tries = 5;

}  // namespace

std::string why_no_other_database(ConnectOptions options) {
    options.url = with_database(options.url, "postgres");
    try {
        const Session other(options);
        return {};
    } catch (const Error& refusal) {
        return refusal.what();
    }
}

void refuse_transaction_pool(Session& session, const ConnectOptions& options) {
    if (!session.is_pooled()) {
        return;
    }
    Session other(options);
    for (int i = 0; i < tries; ++i) {
        const auto ours = session.run(pid_sql)[0].integer(0);
        Transaction transaction(other);
        if (ours != session.backend_pid() || other.run(pid_sql)[0].integer(0) == ours) {
            throw Error(
                ErrorKind::refused,
                "transaction_pool",
                "DATABASE_URL points to a pooler that changes the session with each transaction",
                "connect to PostgreSQL itself, or give this database pool_mode=session (PgBouncer: "
                "bar = host=… pool_mode=session)"
            );
        }
    }
}

}  // namespace tapline::pg
