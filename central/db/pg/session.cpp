#include "central/db/pg/session.hpp"

#include <fmt/format.h>

#include "central/db/pg/connection.hpp"
#include "central/db/pg/errors.hpp"
#include "central/db/pg/first_login.hpp"
#include "central/db/pg/idle_connections.hpp"
#include "central/db/pg/pipeline.hpp"

namespace tapline::pg {

namespace {

/// libpqxx copies a string but borrows a zview.
pqxx::params borrow(const Params& params) {
    pqxx::params borrowed;
    borrowed.reserve(params.values().size());
    for (const char* value : params.values()) {
        if (value == nullptr) {
            borrowed.append();
        } else {
            borrowed.append(pqxx::zview(value));
        }
    }
    return borrowed;
}

Result to_result(const Connection& connection, pqxx::result rows) {
    const auto owner = std::make_shared<const pqxx::result>(std::move(rows));
    return Result(libpq::ResultPtr(owner, connection.handle().outcome().last_result));
}

}  // namespace

const char* Params::checked(const std::string& text) {
    require_no_nul(text);
    return text.c_str();
}

Session::Session(const ConnectOptions& options) {
    if (const auto idle = options.idle.lock()) {
        connection_ = idle->take(options);
    }
    if (!connection_) {
        connection_ = std::make_shared<Connection>(options);
        check_first_login(*connection_);
        connection_->apply_session_defaults();
        if (options.admit) {
            options.admit(*this);
        }
    }
}

Session::~Session() {
    // An open transaction shares the connection.
    if (connection_.use_count() != 1) {
        return;
    }
    if (const auto idle = connection_->options().idle.lock()) {
        idle->put(std::move(connection_));
    }
}

Session::Session(Session&&) noexcept = default;
Session& Session::operator=(Session&&) noexcept = default;

Result Session::exec_prepared(const Statement& statement, const Params& params) {
    if (!connection_->queue().empty()) {
        return enqueue_prepared(*this, statement, params).get();
    }
    return to_result(
        *connection_, connection_->exec_prepared(statement.name, statement.sql, borrow(params))
    );
}

Result Session::exec_params(std::string_view sql, const Params& params) {
    return to_result(*connection_, connection_->exec(sql, borrow(params)));
}

Result Session::run(std::string_view sql) {
    return to_result(*connection_, connection_->run(sql));
}

void Session::set_local_timeouts(
    std::chrono::milliseconds lock, std::chrono::milliseconds statement
) {
    run(fmt::format(
        "SET LOCAL lock_timeout = {}; SET LOCAL statement_timeout = {}",
        lock.count(),
        statement.count()
    ));
}

std::string Session::reset_sql() const {
    // RESET ALL leaves the role as it is.
    return "RESET SESSION AUTHORIZATION; RESET ROLE; RESET ALL; " + connection_->defaults_sql();
}

std::string Session::variable(const std::string& name) const {
    const auto& variables = connection_->options().variables;
    return variables.contains(name) ? variables.at(name) : "";
}

std::string& Session::memo(const std::string& name) {
    return connection_->memo(name);
}

void Session::on_notice(NoticeHandler handler) noexcept {
    connection_->on_notice(std::move(handler));
}

void Session::forbid_reuse() noexcept {
    connection_->forbid_reuse();
}

void Session::cancel() noexcept {
    forbid_reuse();  // The request may arrive late.
    connection_->handle().cancel();
}

bool Session::is_open() const noexcept {
    return connection_ && connection_->handle().is_open();
}

bool Session::is_alive() noexcept {
    if (!is_open() || in_transaction()) {
        return is_open();
    }
    try {
        run("SELECT 1");
        return !connection_->is_replaced();
    } catch (const Error&) {
        return false;
    }
}

bool Session::in_transaction() const noexcept {
    return !connection_->queue().empty() || connection_->handle().in_transaction();
}

int Session::backend_pid() const noexcept {
    return connection_->backend_pid();
}

bool Session::is_pooled() const noexcept {
    return connection_->is_pooled();
}

int Session::server_version() const noexcept {
    return connection_->server_version();
}

}  // namespace tapline::pg
