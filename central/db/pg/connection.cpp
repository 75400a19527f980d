#include "central/db/pg/connection.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "central/db/pg/settings.hpp"
#include "central/db/pg/url.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::pg {

namespace {

constexpr std::string_view session_defaults_sql =
    "SET default_transaction_isolation = 'read committed'; "
    // By a warning alone PostgreSQL tells that a COMMIT didn't wait for its standby.
    "SET client_min_messages = 'notice'";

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

std::chrono::milliseconds standby_wait_limit() {
    const char* shorter = test_setting("STANDBY_LIMIT_MS");
    return std::chrono::milliseconds(shorter == nullptr ? 30'000 : std::atoi(shorter));
}

libpq::Settings parse_settings(const std::string& url) {
    std::optional<libpq::Settings> settings = libpq::parse_url(url);
    if (!settings) {
        throw Error(
            ErrorKind::usage,
            "database_url",
            "the database's URL can't be read",
            "write it as postgresql://user:password@host:5432/database"
        );
    }
    return std::move(*settings);
}

bool has_several_hosts(const libpq::Settings& settings) {
    return std::any_of(settings.begin(), settings.end(), [](const auto& setting) {
        return setting.first.starts_with("host") && setting.second.find(',') != std::string::npos;
    });
}

/// For the server's command line, where spaces part words.
std::string escaped(const std::string& value) {
    std::string text;
    for (const char c : value) {
        text += c == ' ' || c == '\\' ? std::string{'\\', c} : std::string(1, c);
    }
    return text;
}

libpq::Settings settings_of(const ConnectOptions& options) {
    const libpq::Settings given = parse_settings(options.url);
    std::map<std::string, std::string> settings(given.begin(), given.end());
    if (!options.role.empty()) {
        std::string& arguments = settings["options"];
        arguments += (arguments.empty() ? "-c role=" : " -c role=") + escaped(options.role);
    }
    settings.try_emplace("application_name", options.application_name);
    settings.try_emplace("client_encoding", "UTF8");
    settings.try_emplace("connect_timeout", std::to_string(options.connect_timeout.count()));
    settings.try_emplace("tcp_user_timeout", std::to_string(options.tcp_user_timeout.count()));
    settings.try_emplace("keepalives_idle", "10");
    settings.try_emplace("keepalives_interval", "5");
    settings.try_emplace("keepalives_count", "3");
    if (has_several_hosts(given)) {
        // After a failover one of them is a standby, or will be.
        settings.try_emplace("target_session_attrs", "read-write");
    }
    return {settings.begin(), settings.end()};
}

}  // namespace

bool accepts_connections(const ConnectOptions& options) {
    return libpq::ping(settings_of(options));
}

ConnectOptions at_one_host(const ConnectOptions& options) {
    if (!has_several_hosts(parse_settings(options.url))) {
        return options;
    }
    Connection primary(options);
    ConnectOptions narrowed = options;
    narrowed.url = with_host(options.url, primary.client().hostname(), primary.client().port());
    return narrowed;
}

Connection::Connection(const ConnectOptions& options)
    : options_(options),
      handle_(settings_of(options)),
      client_(pqxx::connection::seize_raw_connection(handle_.get())) {}

void Connection::apply_session_defaults() {
    defaults_sql_ = fmt::format(
        "{}{}; {}",
        options_.unlimited ? unlimited_sql(client_.server_version()) : "",
        for_session(fixed_settings_sql),
        session_defaults_sql
    );
    std::map<std::string, std::string> values = options_.variables;
    // A pooler passes these two on with SET, so they wouldn't survive a RESET ALL.
    for (const char* name : {"application_name", "client_encoding"}) {
        values[name] = handle_.parameter(name);
    }
    for (const auto& [name, value] : values) {
        // An E string means the same whatever standard_conforming_strings is.
        const std::string text = boost::replace_all_copy(quote_sql(value, '\''), "\\", "\\\\");
        defaults_sql_ += fmt::format("; SET {} = E{}", quote_sql(name, '"'), text);
    }
    backend_pid_ = run(defaults_sql_ + "; SELECT pg_backend_pid()").one_field().as<int>();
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

pqxx::result Connection::exec_prepared(
    std::string_view name, std::string_view sql, const pqxx::params& params
) {
    auto statement = prepared_.find(name);
    if (statement == prepared_.end()) {
        checked([&] { client_.prepare(std::string(name), std::string(sql)); });
        statement = prepared_.emplace(name, sql).first;
    }
    TAPLINE_CHECK(statement->second == sql);
    pqxx::result result;
    checked([&] { result = innermost().exec(pqxx::prepped(statement->first), params); });
    return result;
}

// No server setting limits a COMMIT that waits for a standby, and disconnecting would leave the
// backend waiting with its locks. So the wait is cancelled, which PostgreSQL reports as a success.
void Connection::commit() {
    const auto started = std::chrono::steady_clock::now();
    handle_.commit([&] {
        const bool overdue = std::chrono::steady_clock::now() - started > standby_wait_limit();
        // A COMMIT that checks deferred constraints may take as long as it needs.
        if (overdue && waits_for_standby()) {
            handle_.cancel();
        }
    });
    if (handle_.outcome().error) {
        throw statement_error(handle_.last_error(), client_.is_open());
    }
    if (handle_.outcome().standby_wait_canceled) {
        close();
        throw Error(
            ErrorKind::unreachable, "connection_lost", "no standby has confirmed the commit in time"
        );
    }
}

bool Connection::waits_for_standby() const {
    constexpr std::string_view sql =
        "SELECT 1 FROM pg_stat_activity WHERE pid = $1 AND wait_event = 'SyncRep'";
    try {
        return !Connection(options_).exec(sql, pqxx::params(std::to_string(backend_pid_))).empty();
    } catch (const Error&) {
        return false;  // The caller asks again a second later.
    }
}

void Connection::reject_copy() {
    if (handle_.outcome().copy_started) {
        // Nothing feeds or drains a script's COPY, so the connection would be stuck in it.
        close();
        throw statement_error({"COPY with STDIN or STDOUT isn't possible here", "0A000"}, true);
    }
}

void Connection::close() {
    handle_.detach();
    client_.close();
}

}  // namespace tapline::pg
