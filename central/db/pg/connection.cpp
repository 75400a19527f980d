#include "central/db/pg/connection.hpp"

#include <atomic>

#include <fmt/format.h>

#include "central/db/pg/first_login.hpp"
#include "central/db/pg/hosts.hpp"
#include "central/db/pg/quote.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/pg/url.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace {

constexpr std::string_view session_defaults_sql =
    "SET default_transaction_isolation = 'read committed'; "
    // By a warning alone PostgreSQL tells that a COMMIT didn't wait for its standby.
    "SET client_min_messages = 'notice'";

constexpr std::string_view identity_sql =
    "SELECT pg_backend_pid(), extract(epoch FROM pg_postmaster_start_time()), "
    "NOT pg_is_in_recovery()";
// PostgreSQL applies these only at login.
constexpr std::string_view login_settings_column = R"sql(, ARRAY(
SELECT s::text FROM pg_catalog.pg_db_role_setting s, pg_catalog.pg_database d
WHERE d.datname = current_database() AND s.setdatabase IN (0, d.oid) ORDER BY 1))sql";
constexpr const char* show_lease_sql = "SHOW idle_in_transaction_session_timeout";
constexpr int heartbeats_per_lease = 6;

/// Lifts the session's time limits. The server's version tells which limits it has, because asking
/// pg_settings is slow.
std::string unlimited_sql(int server_version) {
    std::string sql = "SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; ";
    if (server_version >= 140'000) {
        sql += "SET idle_session_timeout = 0; ";
    }
    if (server_version >= 170'000) {
        sql += "SET transaction_timeout = 0; ";
    }
    return sql;
}

std::string transaction_limits_sql(const Deadlines& limits) {
    std::string sql =
        fmt::format("SET LOCAL idle_in_transaction_session_timeout = {}", limits.lease.count());
    if (limits.statement) {
        sql += fmt::format("; SET LOCAL statement_timeout = {}", limits.statement->count());
    }
    return sql;
}

std::string session_limits_sql(const Deadlines& limits, int server_version) {
    // The TCP settings cover a client that hangs while it is sent rows, or whose machine is gone.
    std::string sql = fmt::format(
        "{}; SET tcp_user_timeout = {}; SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval "
        "= 5",
        for_session(transaction_limits_sql(limits)),
        limits.lease.count()
    );
    if (limits.heartbeat && server_version >= 140'000) {
        sql += fmt::format("; SET idle_session_timeout = {}", limits.lease.count());
    }
    return sql;
}

/// The hash of the start time of the primary that this process last connected to.
std::atomic<std::size_t>& latest_primary() noexcept {
    static std::atomic<std::size_t> hash{0};
    return hash;
}

}  // namespace

bool accepts_connections(const ConnectOptions& options) {
    return libpq::ping(settings_of(options));
}

ConnectOptions at_one_host(const ConnectOptions& options) {
    if (!has_several_hosts(settings_of(options))) {
        return options;
    }
    Connection primary(options);
    ConnectOptions narrowed = options;
    narrowed.url = with_host(options.url, primary.client().hostname(), primary.client().port());
    return narrowed;
}

Connection::Connection(const ConnectOptions& options)
    : handle_(open_handle(settings_of(options), warns_at_login(options.url))),
      backend_{options, handle_->settings()},
      watchdog_(*handle_, limits_),
      client_(pqxx::connection::seize_raw_connection(handle_->release())),
      server_version_(client_.server_version()) {}

void Connection::apply_session_defaults() {
    defaults_sql_ = fmt::format(
        "{}{}; {}",
        options().unlimited ? unlimited_sql(server_version_) : "",
        for_session(fixed_settings_sql),
        session_defaults_sql
    );
    std::map<std::string, std::string> values = options().variables;
    // A pooler passes these two on with SET, so they wouldn't survive a RESET ALL.
    for (const char* name : {"application_name", "client_encoding"}) {
        values[name] = handle_->parameter(name);
    }
    for (const auto& [name, value] : values) {
        // An E string means the same whatever standard_conforming_strings is.
        defaults_sql_ += fmt::format("; SET {} = {}", quote_name(name), quote_escaped(value));
    }
    const std::string_view more = options().idle.expired() ? "" : login_settings_column;
    const pqxx::row row = run(fmt::format("{}; {}{}", defaults_sql_, identity_sql, more)).one_row();
    login_settings_ = more.empty() ? "" : row[3].c_str();
    backend_.pid = row[0].as<int>();
    backend_.server_start = row[1].c_str();
    backend_.primary = row[2].as<bool>();
    if (backend_.primary) {
        latest_primary() = std::hash<std::string>{}(backend_.server_start);
    }
    // A pooler reports a made-up process id when a client connects.
    pooled_ = client_.backendpid() != backend_.pid;
    watchdog_.watch(backend_);
    start_lease();
}

bool Connection::reset_for_reuse() {
    if (!reusable_ || pooled_ || !queue_.empty() || !handle_->is_open() ||
        handle_->in_transaction()) {
        return false;
    }
    heartbeat_.reset();
    on_notice({});
    run("DISCARD ALL");
    prepared_.clear();
    memos_.clear();
    return true;
}

bool Connection::resume() {
    if (is_replaced()) {
        return false;
    }
    const std::string at_login = login_settings_;
    apply_session_defaults();
    return login_settings_ == at_login;
}

void Connection::start_lease() {
    // A pooler in transaction mode would pass a session's limits on to the bar's own programs.
    const std::string sql =
        pooled_ ? transaction_limits_sql(limits_) : session_limits_sql(limits_, server_version_);
    (pooled_ ? begin_sql_ : defaults_sql_) += "; " + sql;
    lease_text_ = run(sql + "; " + show_lease_sql).one_field().c_str();
    if (limits_.heartbeat) {
        heartbeat_.emplace(limits_.lease / heartbeats_per_lease, [this] { renew_lease(); });
    }
}

void Connection::renew_lease() {
    const std::unique_lock lock(handle_->mutex(), std::try_to_lock);
    if (!lock || !handle_->is_open() || activity_ == Activity::own_limit ||
        std::exchange(activity_, Activity::idle) == Activity::used) {
        return;
    }
    const Watchdog::Call watched(watchdog_);
    // SHOW takes no snapshot. A failed transaction accepts only the empty statement.
    const bool ask_limit = handle_->in_transaction() && !handle_->in_failed_transaction();
    const auto row = handle_->query_row(ask_limit ? show_lease_sql : "");
    if (!row.empty() && row.front() != lease_text_) {
        activity_ = Activity::own_limit;
    }
}

bool Connection::is_replaced() const {
    return backend_.primary &&
           latest_primary() != std::hash<std::string>{}(backend_.server_start) &&
           Probe(backend_, limits_).check() == Verdict::replaced;
}

pqxx::result Connection::run(std::string_view sql) {
    pqxx::result result;
    checked([&] { result = innermost().exec(sql); });
    return result;
}

pqxx::result Connection::exec(std::string_view sql, pqxx::params params) {
    pqxx::result result;
    checked([&] { result = innermost().exec(sql, std::move(params)); });
    return result;
}

const std::string& Connection::prepare(std::string_view name, std::string_view sql) {
    auto statement = prepared_.find(name);
    if (statement == prepared_.end()) {
        checked([&] { client_.prepare(std::string(name), std::string(sql)); });
        statement = prepared_.emplace(name, sql).first;
    }
    TAPLINE_CHECK(statement->second == sql);
    return statement->first;
}

pqxx::result Connection::exec_prepared(
    std::string_view name, std::string_view sql, const pqxx::params& params
) {
    const std::string& prepared = prepare(name, sql);
    pqxx::result result;
    checked([&] { result = innermost().exec(pqxx::prepped(prepared), params); });
    return result;
}

void Connection::commit() {
    checked([&] { handle_->commit(); });
    if (handle_->outcome().error) {
        throw failure();
    }
}

Error Connection::failure() const {
    if (handle_->is_open()) {
        return statement_error(handle_->last_error(), true);
    }
    handle_->shut_down();
    const auto verdict = watchdog_.verdict();
    return statement_error(
        verdict ? Diagnostics{describe(*verdict)} : handle_->last_error(), false
    );
}

void Connection::reject_unfinished() {
    if (handle_->outcome().standby_wait_canceled) {
        close();
        throw Error(
            ErrorKind::unreachable,
            "in_doubt",
            describe(Verdict::standby_overdue),
            "bring the synchronous standby back, then check the data"
        );
    }
    if (handle_->outcome().copy_started) {
        // Nothing feeds or drains a script's COPY, so the connection would be stuck in it.
        close();
        throw statement_error({"COPY with STDIN or STDOUT isn't possible here", "0A000"}, true);
    }
}

void Connection::close() {
    handle_->detach();
    client_.close();
    handle_->shut_down();
}

}  // namespace tapline::pg
