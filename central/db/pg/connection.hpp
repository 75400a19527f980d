// The libpqxx connection behind a Session. It never reconnects. Private to central/db/pg.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <pqxx/pqxx>

#include "central/db/pg/connect_options.hpp"
#include "central/db/pg/libpq.hpp"

namespace tapline::pg {

class Connection {
  public:
    /// Throws Error{unreachable, "connect_failed"}.
    explicit Connection(const ConnectOptions& options);

    /// Applies the settings that Session promises, and reads backend_pid().
    void apply_session_defaults();

    [[nodiscard]] const std::string& defaults_sql() const noexcept { return defaults_sql_; }

    [[nodiscard]] const ConnectOptions& options() const noexcept { return options_; }

    void on_notice(NoticeHandler handler) noexcept { handle_.on_notice(std::move(handler)); }

    /// Runs a call into libpqxx and turns its failure into an Error.
    template <typename Call>
    void checked(const Call& call) {
        handle_.clear_outcome();
        try {
            call();
        } catch (const pqxx::failure&) {
            throw statement_error(handle_.last_error(), client_.is_open());
        } catch (const std::logic_error& misuse) {
            throw Error(ErrorKind::bug, "client_misuse", misuse.what());
        }
        reject_copy();
    }

    pqxx::result run(std::string_view sql);
    pqxx::result exec(std::string_view sql, pqxx::params params);
    /// Prepares the statement at its first use.
    pqxx::result exec_prepared(
        std::string_view name, std::string_view sql, const pqxx::params& params
    );
    /// Runs COMMIT, with a limit on its wait for a standby.
    void commit();

    /// Statements run in the transaction or savepoint that was entered last and not yet left.
    [[nodiscard]] pqxx::dbtransaction& innermost() noexcept { return *scopes_.back(); }

    void enter(pqxx::dbtransaction& scope) { scopes_.push_back(&scope); }

    /// Returns false if it was left before.
    bool leave(pqxx::dbtransaction& scope) noexcept { return std::erase(scopes_, &scope) != 0; }

    [[nodiscard]] pqxx::connection& client() noexcept { return client_; }

    [[nodiscard]] const libpq::Handle& handle() const noexcept { return handle_; }

    [[nodiscard]] int backend_pid() const noexcept { return backend_pid_; }

  private:
    /// Like pqxx::nontransaction, but it allows a savepoint after a script's own BEGIN.
    class Autocommit final : public pqxx::dbtransaction {
      public:
        explicit Autocommit(pqxx::connection& client) : dbtransaction(client, "", nullptr) {}

      private:
        void do_commit() override {}
    };

    void close();
    void reject_copy();
    [[nodiscard]] bool waits_for_standby() const;

    ConnectOptions options_;
    libpq::Handle handle_;
    pqxx::connection client_;
    Autocommit autocommit_{client_};
    std::vector<pqxx::dbtransaction*> scopes_{&autocommit_};
    /// The SQL of each prepared statement, by name.
    std::map<std::string, std::string_view, std::less<>> prepared_;
    std::string defaults_sql_;
    int backend_pid_ = 0;
};

}  // namespace tapline::pg
