// The libpq connection of a session. It never reconnects automatically. Private to central/db/pg.
#pragma once

#include <memory>
#include <utility>

#include <libpq-fe.h>

#include "central/db/pg/session.hpp"

namespace tapline::pg {

class Connection {
  public:
    /// Throws Error{unreachable, "connect_failed"} with libpq's message.
    explicit Connection(const ConnectOptions& options);

    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    /// Since the last call: PostgreSQL has called a COMMIT done whose wait for a standby somebody
    /// cut off. It says so in a warning only.
    [[nodiscard]] bool take_unreplicated() noexcept { return std::exchange(unreplicated_, false); }

    /// nullptr after close(); libpq's functions take that for a lost connection.
    [[nodiscard]] PGconn* handle() const noexcept { return handle_.get(); }

    void close() noexcept { handle_.reset(); }

    /// Safe from another thread while this object lives.
    void cancel() noexcept;

  private:
    struct Finish {
        void operator()(PGconn* connection) const noexcept { PQfinish(connection); }
    };

    struct FreeCancel {
        void operator()(PGcancel* cancel) const noexcept { PQfreeCancel(cancel); }
    };

    static void notice(void* connection, const PGresult* message) noexcept;

    bool unreplicated_ = false;
    std::unique_ptr<PGconn, Finish> handle_;
    std::unique_ptr<PGcancel, FreeCancel> cancel_;
};

}  // namespace tapline::pg
