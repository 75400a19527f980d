// The libpqxx connection behind a Session. It never reconnects. Private to central/db/pg.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <pqxx/pqxx>

#include "central/db/pg/connect_options.hpp"
#include "central/db/pg/libpq.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/pg/watchdog.hpp"

namespace tapline::pg {

struct QueuedStatement {
    libpq::Request request;
    std::uint64_t number = 0;  ///< Connection::statement_count() when it was queued
    std::vector<std::function<void(const Result&)>> checks;
    std::optional<Result> result;
};

class Connection {
  public:
    using Queue = std::vector<std::shared_ptr<QueuedStatement>>;

    /// Throws Error{unreachable, "connect_failed"}.
    explicit Connection(const ConnectOptions& options);

    /// Applies the settings that Session promises, reads backend_pid() and starts the heartbeat.
    void apply_session_defaults();

    /// For IdleConnections. Releases all that the last session held, or returns false.
    [[nodiscard]] bool reset_for_reuse();
    /// Begins the next session, or returns false if a new connection would have other settings.
    [[nodiscard]] bool resume();

    void forbid_reuse() noexcept { reusable_ = false; }

    [[nodiscard]] const std::string& defaults_sql() const noexcept { return defaults_sql_; }

    [[nodiscard]] const std::string& begin_sql() const noexcept { return begin_sql_; }

    [[nodiscard]] const ConnectOptions& options() const noexcept { return backend_.options; }

    void on_notice(NoticeHandler handler) noexcept { handle_->on_notice(std::move(handler)); }

    [[nodiscard]] std::string& memo(const std::string& name) { return memos_[name]; }

    /// Sends the queue, then runs a call into libpqxx as guarded() does.
    template <typename Call>
    void checked(const Call& call) {
        flush();
        ++statement_count_;
        guarded(call);
    }

    // The queue of pipeline.hpp. It always belongs to the innermost transaction or savepoint.
    std::shared_ptr<QueuedStatement> enqueue(libpq::Request request);
    void flush();

    void drop_queue() noexcept { queue_.clear(); }

    [[nodiscard]] const Queue& queue() const noexcept { return queue_; }

    /// Grows with each statement that is run or queued.
    [[nodiscard]] std::uint64_t statement_count() const noexcept { return statement_count_; }

    /// Prepares the statement unless that is done, and returns its name.
    const std::string& prepare(std::string_view name, std::string_view sql);
    pqxx::result run(std::string_view sql);
    pqxx::result exec(std::string_view sql, pqxx::params params);
    pqxx::result exec_prepared(
        std::string_view name, std::string_view sql, const pqxx::params& params
    );
    void commit();

    /// Statements run in the transaction or savepoint that was entered last and not yet left.
    [[nodiscard]] pqxx::dbtransaction& innermost() noexcept { return *scopes_.back(); }

    void enter(pqxx::dbtransaction& scope) { scopes_.push_back(&scope); }

    /// Returns false if it was left before.
    bool leave(pqxx::dbtransaction& scope) noexcept { return std::erase(scopes_, &scope) != 0; }

    [[nodiscard]] pqxx::connection& client() noexcept { return client_; }

    [[nodiscard]] const libpq::Handle& handle() const noexcept { return *handle_; }

    [[nodiscard]] int backend_pid() const noexcept { return backend_.pid; }

    [[nodiscard]] bool is_pooled() const noexcept { return pooled_; }

    [[nodiscard]] int server_version() const noexcept { return server_version_; }

    /// Whether this process has since found the primary elsewhere. A former primary that wakes up
    /// goes on serving its sessions until somebody stops it.
    [[nodiscard]] bool is_replaced() const;

  private:
    /// Like pqxx::nontransaction, but it allows a savepoint after a script's own BEGIN.
    class Autocommit final : public pqxx::dbtransaction {
      public:
        explicit Autocommit(pqxx::connection& client) : dbtransaction(client, "", nullptr) {}

      private:
        void do_commit() override {}
    };

    /// Since the last heartbeat. A transaction with an idle limit of its own isn't kept alive.
    enum class Activity { used, idle, own_limit };

    /// Runs a call under the watchdog, and turns its failure into an Error.
    template <typename Call>
    void guarded(const Call& call) {
        const std::lock_guard lock(handle_->mutex());
        const Watchdog::Call watched(watchdog_);
        activity_ = Activity::used;
        handle_->clear_outcome();
        try {
            call();
        } catch (const pqxx::failure&) {
            throw failure();
        } catch (const std::logic_error& misuse) {
            throw Error(ErrorKind::bug, "client_misuse", misuse.what());
        }
        reject_unfinished();
    }

    void close();
    void reject_unfinished();
    void start_lease();
    void renew_lease();
    [[nodiscard]] Error failure() const;

    Deadlines limits_ = current_deadlines();
    std::unique_ptr<libpq::Handle> handle_;
    ProbeTarget backend_;
    Watchdog watchdog_;
    pqxx::connection client_;
    Autocommit autocommit_{client_};
    std::vector<pqxx::dbtransaction*> scopes_{&autocommit_};
    /// The SQL of each prepared statement, by name.
    std::map<std::string, std::string_view, std::less<>> prepared_;
    Queue queue_;
    std::uint64_t statement_count_ = 0;
    std::map<std::string, std::string> memos_;
    std::string defaults_sql_;
    std::string begin_sql_ = "BEGIN";
    int server_version_;
    bool pooled_ = false;
    std::atomic<bool> reusable_ = true;
    std::string login_settings_;             ///< of the database and role, if it may be reused
    std::string lease_text_;                 ///< as SHOW prints it
    Activity activity_ = Activity::used;     ///< guarded by the handle's mutex
    std::optional<PeriodicTask> heartbeat_;  // last: it uses everything above
};

}  // namespace tapline::pg
