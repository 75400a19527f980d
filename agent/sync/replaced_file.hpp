// Handles a journal that somebody removes, replaces or puts back under a running agent.
#pragma once

#include "agent/sync/link/transport.hpp"
#include "agent/sync/signal.hpp"
#include "agent/sync/sync_part.hpp"

namespace tapline::sync {

class ReplacedFile {
  public:
    ReplacedFile(const SyncContext& context, Transport& transport)
        : context_(context), transport_(transport) {}

    /// Runs beside the sending loop, and ends a request that keeps it at the old file.
    boost::asio::awaitable<void> run();

    /// Call it when the file was replaced, and when the syncer stops.
    void wake() { changed_.notify(); }

    /// Saves the pours that only the old file has. If it returns false, keep that open and retry.
    [[nodiscard]] boost::asio::awaitable<bool> save_unsent(Seq acked);

    boost::asio::awaitable<void> before_open();
    void open_failed(const Error& failure);
    void opened();

    /// A pause that ends early once a whole copy is at the path. `stop` belongs to the syncer.
    boost::asio::awaitable<void> wait_for_copy(MonoTime until, Signal& stop);

    [[nodiscard]] bool awaits_copy() const { return awaits_copy_; }

    /// Whether the path has named no file at some time since the journal was last open.
    [[nodiscard]] bool was_missing() const { return was_missing_; }

  private:
    SyncContext context_;
    Transport& transport_;
    Signal changed_{context_.clock};
    int keep_tries_ = 0;
    bool was_missing_ = false;
    bool awaits_copy_ = false;
    /// From when on a new process may get into a directory that our sandbox keeps us out of.
    MonoTime fresh_start_at_ = MonoTime::max();
};

}  // namespace tapline::sync
