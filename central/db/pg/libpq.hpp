// The only use of plain libpq, for what libpqxx 7.10 has no means to do:
//
// - Parse a URL, or ping a server, without logging in.
// - Read the fields of an error or a notice. Its exceptions lack the source function and the
//   context, and some lack the SQLSTATE. Our error codes depend on all three.
// - Tell whether the server is in a transaction or a COPY, which a user's script may have begun.
// - Watch a COMMIT while it runs, so that its wait for a standby can be limited.
// - Read a bytea in the escape format, or a setting without a query.
// - Cancel from another thread. Its cancel_query() reads the connection, which may be closing.
//
// Private to central/db/pg.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "central/db/pg/errors.hpp"
#include "central/db/pg/notice.hpp"

struct pg_conn;
struct pg_cancel;
struct pg_result;

namespace tapline::pg::libpq {

/// Connection keywords with their values.
using Settings = std::vector<std::pair<std::string, std::string>>;

/// Parses a URI or a key=value string. Gives no reason for a failure, because libpq's message may
/// quote the password.
[[nodiscard]] std::optional<Settings> parse_url(const std::string& url);
[[nodiscard]] bool is_keyword(std::string_view name);
[[nodiscard]] bool ping(const Settings& settings);
[[nodiscard]] std::string unescape_bytea(const std::string& text);

/// What the server has answered to the latest statement.
struct Outcome {
    std::optional<Diagnostics> error;
    /// libpqxx has this too, but only in 32 bits.
    std::int64_t affected_rows = 0;
    bool copy_started = false;
    /// PostgreSQL reports such a COMMIT as a success, with only a warning.
    bool standby_wait_canceled = false;
};

/// Opens a connection for a pqxx::connection to own, and keeps access to it.
class Handle {
  public:
    /// Throws Error{unreachable, "connect_failed"}.
    explicit Handle(const Settings& settings);
    ~Handle() = default;
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

    [[nodiscard]] pg_conn* get() const noexcept { return connection_; }

    /// Call it when the owner has closed the connection.
    void detach() noexcept { connection_ = nullptr; }

    [[nodiscard]] const Outcome& outcome() const noexcept { return outcome_; }

    void clear_outcome() noexcept { outcome_ = {}; }

    void on_notice(NoticeHandler handler) noexcept { notice_handler_ = std::move(handler); }

    /// Returns a setting that the server reports by itself, or "".
    [[nodiscard]] std::string parameter(const char* name) const;

    /// The server's error, or libpq's if the server sent none.
    [[nodiscard]] Diagnostics last_error() const;
    [[nodiscard]] bool in_transaction() const noexcept;
    [[nodiscard]] bool in_failed_transaction() const noexcept;

    /// Runs COMMIT and calls `while_waiting` about once a second. outcome() has the answer.
    void commit(const std::function<void()>& while_waiting);
    /// Safe from another thread while this object lives.
    void cancel() const noexcept;

  private:
    static void receive_notice(void* handle, const pg_result* notice) noexcept;

    pg_conn* connection_ = nullptr;
    std::unique_ptr<pg_cancel, void (*)(pg_cancel*)> cancel_;
    Outcome outcome_;
    NoticeHandler notice_handler_;
};

}  // namespace tapline::pg::libpq
