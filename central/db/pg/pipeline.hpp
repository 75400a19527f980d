// Sends several statements of a transaction in one round trip.
//
//     pg::enqueue(session, lock_guests, ids);
//     pg::enqueue(session, charge, ids, amounts).then(check_row_count);
//     session.exec(move_cursors, cursors);  // one round trip for all three
//
// Statements run in the order of the calls, each with its own snapshot. The queue is sent with the
// next Session::exec() or Pending::get(), and before any other statement, savepoint or COMMIT. That
// call throws the first error in the queue; roll back then. A rollback drops the queue.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "central/db/pg/session.hpp"

namespace tapline::pg {

struct QueuedStatement;

/// The result of a queued statement. Don't use it after an error or a rollback.
class Pending {
  public:
    /// Stands for a statement that wasn't needed. Its result is empty.
    Pending() = default;

    Pending(std::shared_ptr<Connection> connection, std::shared_ptr<QueuedStatement> statement)
        : connection_(std::move(connection)), statement_(std::move(statement)) {}

    [[nodiscard]] Result get() const;

    /// For a query that was sent ahead of time. Runs it again if another statement came after it.
    [[nodiscard]] Result get_current() const;

    /// Calls `check` once the statement has run, and so before any COMMIT. It may throw, but must
    /// not use the session.
    void then(std::function<void(const Result&)> check) const;

  private:
    std::shared_ptr<Connection> connection_;
    std::shared_ptr<QueuedStatement> statement_;
};

/// Copies the parameters. Outside a transaction the statement runs at once. Throws as
/// Session::exec(), because it sends a queue that is full.
Pending enqueue_prepared(Session& session, const Statement& statement, const Params& params);

template <typename... Args>
Pending enqueue(Session& session, const Statement& statement, Args&&... args) {
    Params params;
    (params.add(std::forward<Args>(args)), ...);
    return enqueue_prepared(session, statement, params);
}

/// Runs the queued statements and their checks now.
void flush(Session& session);

/// The last statement in the queue, or an empty Pending.
[[nodiscard]] Pending last_queued(Session& session);

}  // namespace tapline::pg
