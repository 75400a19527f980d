// The only use of plain libpq, for what libpqxx 7.10 has no means to do:
//
// - Parse a URL, or ping a server, without logging in.
// - Read the fields of an error or a notice. Its exceptions lack the source function and the
//   context, and some lack the SQLSTATE. Our error codes depend on all three.
// - Tell whether the server is in a transaction or a COPY, which a user's script may have begun.
// - Take the answer to a COMMIT although the connection breaks right after it.
// - Run a probe with a time limit, or a heartbeat beside an open transaction.
// - Read a bytea in the escape format, or a setting without a query.
// - Pipeline statements that have parameters. It can't wrap their results either, so the cells of
//   all results are read here.
// - Cancel from another thread. Its cancel_query() reads the connection, which may be closing.
//
// Private to central/db/pg.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "central/db/pg/errors.hpp"
#include "central/db/pg/notice.hpp"
#include "common/system/file_descriptor.hpp"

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
/// Unlike ping(), it is also true of a server that is starting up or shutting down.
[[nodiscard]] bool responds(const Settings& settings);
[[nodiscard]] std::string unescape_bytea(const std::string& text);

using ResultPtr = std::shared_ptr<const pg_result>;

[[nodiscard]] int row_count(const pg_result* result) noexcept;
[[nodiscard]] int column_count(const pg_result* result) noexcept;
[[nodiscard]] std::int64_t affected_rows(const pg_result* result) noexcept;
[[nodiscard]] std::string_view column_name(const pg_result* result, int column) noexcept;
[[nodiscard]] bool is_bytea(const pg_result* result, int column) noexcept;
[[nodiscard]] std::optional<std::string_view> cell(
    const pg_result* result, int row, int column
) noexcept;

/// One statement of a pipeline.
struct Request {
    std::string name_or_sql;
    bool prepared = true;
    std::vector<std::optional<std::string>> values{};
};

/// What the server has answered to the latest statement.
struct Outcome {
    std::optional<Diagnostics> error;
    /// What the pqxx::result of a successful call wraps and owns.
    const pg_result* last_result = nullptr;
    /// A pipeline didn't reach its end, so the connection has to be closed.
    bool pipeline_broken = false;
    bool copy_started = false;
    /// PostgreSQL reports such a COMMIT as a success, with only a warning.
    bool standby_wait_canceled = false;
    /// While set, results and notices are those of Handle::query_row() and are not recorded.
    bool paused = false;
};

/// Opens a connection for a pqxx::connection to own, and keeps access to it.
class Handle {
  public:
    /// If it can't connect, is_open() is false and last_error() says why.
    /// Unless it is `quiet`, libpq prints the server's warnings during the login.
    explicit Handle(Settings settings, bool quiet = false);
    ~Handle() = default;
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

    /// The caller becomes the connection's owner.
    [[nodiscard]] pg_conn* release() noexcept { return owned_.release(); }

    [[nodiscard]] const Settings& settings() const noexcept { return settings_; }

    /// Hold it while using a connection that has a heartbeat. is_open() and the two questions about
    /// transactions take it themselves.
    [[nodiscard]] std::recursive_mutex& mutex() const noexcept { return mutex_; }

    /// Call it when the owner has closed the connection.
    void detach() noexcept { connection_ = nullptr; }

    [[nodiscard]] const Outcome& outcome() const noexcept { return outcome_; }

    void clear_outcome() noexcept { outcome_ = {}; }

    void on_notice(NoticeHandler handler) noexcept { notice_handler_ = std::move(handler); }

    /// Returns a setting that the server reports by itself, or "".
    [[nodiscard]] std::string parameter(const char* name) const;

    /// The server's error, or libpq's if the server sent none.
    [[nodiscard]] Diagnostics last_error() const;
    [[nodiscard]] bool is_open() const noexcept;
    [[nodiscard]] bool in_transaction() const noexcept;
    [[nodiscard]] bool in_failed_transaction() const noexcept;

    /// Runs COMMIT. outcome() has the answer.
    void commit();
    /// Makes one round trip. Returns the results before the first error, which outcome() has.
    [[nodiscard]] std::vector<ResultPtr> run_pipeline(const std::vector<const Request*>& requests);
    /// Returns the one row of the answer, with "" for NULL, or nothing after a failure. It leaves
    /// outcome() alone. At the time limit it shuts the connection down.
    [[nodiscard]] std::vector<std::string> query_row(
        const std::string& sql, std::optional<std::chrono::milliseconds> limit = std::nullopt
    );
    /// Blocks for 3 s at most. Safe from another thread while this object lives.
    void cancel() const noexcept;
    /// Makes the call in progress and all later ones fail. Safe from another thread.
    void shut_down() const noexcept;

  private:
    static void receive_notice(void* handle, const pg_result* notice) noexcept;

    Settings settings_;
    mutable std::recursive_mutex mutex_;
    Outcome outcome_;
    NoticeHandler notice_handler_;
    std::unique_ptr<pg_conn, void (*)(pg_conn*)> owned_;
    pg_conn* connection_;
    std::shared_ptr<pg_cancel> cancel_;
    /// A duplicate, because libpq may close its own at any time, and the number may be reused.
    FileDescriptor socket_;
};

}  // namespace tapline::pg::libpq
