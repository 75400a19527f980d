#include "central/ingest/gateway/readiness.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "central/ingest/gateway/problem.hpp"
#include "common/error.hpp"

namespace asio = boost::asio;

namespace tapline::gateway {

namespace {

constexpr std::chrono::milliseconds readiness_deadline{2'500};
constexpr std::chrono::milliseconds readiness_poll{10};

// Why no pour can be committed although the server answers; NULL: it can.
constexpr std::string_view no_commit_sql = R"sql(
SELECT CASE WHEN current_setting('transaction_read_only') = 'on' THEN 'the database is read-only'
    WHEN current_setting('synchronous_standby_names') <> '' AND NOT EXISTS (
        SELECT FROM pg_stat_replication WHERE sync_state IS DISTINCT FROM 'async')
    THEN 'every COMMIT waits for a synchronous standby, and none is connected'
    WHEN EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND query = 'COMMIT'
        AND lower(wait_event) IN ('syncrep', 'walwrite', 'walsync') AND query_start < now() - interval '5 s')
    THEN 'a COMMIT has waited over 5 s for the disk or a synchronous standby' END
)sql";

wire::Problem not_ready_because(std::string detail) {
    wire::Problem problem = not_ready();
    problem.detail = std::move(detail);
    return problem;
}

}  // namespace

Readiness::Readiness(std::string database_url, SchemaCheck schema_check)
    : connect_{std::move(database_url), "tapline readyz"}, schema_check_(std::move(schema_check)) {}

asio::awaitable<Readiness::Obstacle> Readiness::obstacle() {
    if (!schema_check_) {
        co_return std::nullopt;
    }
    const auto deadline = std::chrono::steady_clock::now() + readiness_deadline;
    const auto answer = next_check();
    // The answer is polled, because a check may outlive this request and its executor.
    const auto executor = co_await asio::this_coro::executor;
    asio::steady_timer timer(executor);
    while (answer.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
        if (std::chrono::steady_clock::now() >= deadline) {
            co_return not_ready_because("the database doesn't answer in time");
        }
        timer.expires_after(readiness_poll);
        co_await timer.async_wait(asio::use_awaitable);
    }
    co_return answer.get();
}

std::shared_future<Readiness::Obstacle> Readiness::next_check() {
    const std::lock_guard lock(mutex_);
    if (!queued_.valid()) {
        std::packaged_task<Obstacle()> task([this] { return check(); });
        queued_ = task.get_future();
        asio::post(thread_, [this, task = std::move(task)]() mutable {
            {
                const std::lock_guard begun(mutex_);
                queued_ = {};
            }
            task();
        });
    }
    return queued_;
}

Readiness::Obstacle Readiness::check() {
    try {
        if (!session_ || !session_->is_alive()) {
            session_.emplace(connect_);
        }
        const auto why = schema_check_(*session_);
        if (const auto stuck = session_->run(no_commit_sql)[0].optional_text(0)) {
            // The session is dropped: a setting of the database reaches only new ones.
            session_.reset();
            return not_ready_because(*stuck);
        }
        return why ? std::optional(wrong_schema(*why)) : std::nullopt;
    } catch (const Error& failure) {
        session_.reset();
        if (failure.kind() != ErrorKind::unreachable && failure.kind() != ErrorKind::pg) {
            throw;
        }
        return not_ready();
    }
}

}  // namespace tapline::gateway
