// Cancels the running statement on Ctrl-C.
#pragma once

#include <atomic>
#include <thread>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// While this lives, a stop cancels what the backend runs: a statement may take hours.
class CancelOnStop {
  public:
    CancelOnStop(const pg::ConnectOptions& connect, int backend, const std::atomic<bool>& stop);
    ~CancelOnStop();
    CancelOnStop(const CancelOnStop&) = delete;
    CancelOnStop& operator=(const CancelOnStop&) = delete;

  private:
    std::atomic<bool> over_ = false;
    std::thread thread_;
};

}  // namespace tapline::change
