#include <fmt/format.h>

#include "central/db/pg/connection.hpp"
#include "central/db/pg/session.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

namespace scopes {

/// Unlike pqxx::work it checks its COMMIT, and leaves BEGIN to the caller, who can then send more
/// in the same round trip.
class CheckedTransaction final : public pqxx::dbtransaction {
  public:
    explicit CheckedTransaction(Connection& connection)
        : dbtransaction(connection.client(), "", nullptr), connection_(connection) {}

    [[nodiscard]] static std::string rollback_sql() { return "ROLLBACK"; }

  private:
    void do_commit() override { connection_.commit(); }

    Connection& connection_;
};

/// Unlike its base it is released after a rollback too. Otherwise each failed row of a batch would
/// nest all later rows one level deeper.
class ReleasedSubtransaction final : public pqxx::subtransaction {
  public:
    explicit ReleasedSubtransaction(Connection& connection)
        : subtransaction(connection.innermost(), "tapline") {
        set_rollback_cmd(nullptr);
    }

    [[nodiscard]] std::string rollback_sql() const {
        return fmt::format(
            "ROLLBACK TO SAVEPOINT {0}; RELEASE SAVEPOINT {0}", transaction_focus::name()
        );
    }
};

/// Runs a connection's statements in a libpqxx transaction until that is committed or rolled back.
template <typename PqxxTransaction>
class Scope {
  public:
    explicit Scope(Session& session)
        : connection_(session.connection()), transaction_(*connection_) {
        connection_->enter(transaction_);
    }

    ~Scope() {
        try {
            rollback();
        } catch (const Error&) {
            // The connection is gone, so PostgreSQL rolls back by itself.
        }
    }

    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

    [[nodiscard]] Connection& connection() const noexcept { return *connection_; }

    /// If this throws, the scope still has to be rolled back.
    void commit() {
        connection_->flush();
        const bool was_entered = connection_->leave(transaction_);
        TAPLINE_CHECK(was_entered);
        connection_->checked([&] { transaction_.commit(); });
        open_ = false;
    }

    /// libpqxx's abort() would hide a failure, and would do nothing after a failed commit().
    void rollback() {
        connection_->leave(transaction_);
        if (!std::exchange(open_, false)) {
            return;
        }
        connection_->drop_queue();
        if (connection_->handle().in_transaction()) {
            connection_->run(transaction_.rollback_sql());
        }
    }

  private:
    std::shared_ptr<Connection> connection_;
    PqxxTransaction transaction_;
    bool open_ = true;
};

}  // namespace scopes

class Transaction::Impl : public scopes::Scope<scopes::CheckedTransaction> {
    using Scope::Scope;
};

Transaction::Transaction(Session& session) : Transaction(session, "") {}

Transaction::Transaction(Session& session, std::string_view first)
    : impl_(std::make_unique<Impl>(session)) {
    TAPLINE_CHECK(!session.in_transaction());
    const std::string& begin = impl_->connection().begin_sql();
    begun_ = session.run(first.empty() ? begin : fmt::format("{}; {}", begin, first));
}

Transaction::Transaction(Session& session, QueuedBegin /*tag*/)
    : impl_(std::make_unique<Impl>(session)) {
    TAPLINE_CHECK(!session.in_transaction());
    Connection& connection = impl_->connection();
    for (std::string& sql : split_at(connection.begin_sql(), ';')) {
        connection.enqueue({.name_or_sql = std::move(sql), .prepared = false});
    }
}

Transaction::~Transaction() = default;

void Transaction::commit() {
    Connection& connection = impl_->connection();
    // COMMIT is never part of a pipeline, so a failure here leaves no doubt.
    connection.flush();
    if (connection.handle().in_failed_transaction()) {
        throw Error(
            ErrorKind::pg,
            "statement_failed",
            "an earlier statement of the transaction failed, so it can't be committed",
            "",
            "25P02"
        );
    }
    try {
        impl_->commit();
    } catch (const Error& error) {
        // The server's refusal counts only from a session that lives on and is idle: a shutdown can
        // end a session after its commit record was written, with an error of class 57P.
        if (connection.handle().is_open() && !connection.handle().in_transaction()) {
            throw;
        }
        throw Error(
            ErrorKind::unreachable,
            "in_doubt",
            fmt::format("it is unknown whether the COMMIT happened: {}", error.what()),
            "check the data when the server is back; only work that is safe to repeat is retried"
        );
    }
}

void Transaction::rollback() {
    impl_->rollback();
}

class Savepoint::Impl : public scopes::Scope<scopes::ReleasedSubtransaction> {
    using Scope::Scope;
};

Savepoint::Savepoint(Session& session) {
    session.connection()->checked([&] { impl_ = std::make_unique<Impl>(session); });
}

Savepoint::~Savepoint() = default;

void Savepoint::release() {
    impl_->commit();
}

void Savepoint::rollback() {
    impl_->rollback();
}

}  // namespace tapline::pg
