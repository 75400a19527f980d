// Tells a slow server from a lost one, by asking over a second connection. TCP can't tell them
// apart, because the kernel of a hung server still answers. Private to central/db/pg.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "central/db/pg/connect_options.hpp"
#include "central/db/pg/deadlines.hpp"
#include "central/db/pg/libpq.hpp"

namespace tapline::pg {

/// The server process that somebody waits for.
struct ProbeTarget {
    ConnectOptions options;
    libpq::Settings host;  ///< the one of the URL's hosts that has it
    int pid = 0;           ///< 0: only the server is watched
    /// pg_postmaster_start_time() as an epoch, which tells the servers behind one address apart.
    /// Empty: the first server that answers.
    std::string server_start{};
    bool primary = false;
};

enum class Verdict { keep_waiting, silent, replaced, overdue, standby_overdue };

/// Why the wait was ended, for an error message.
[[nodiscard]] const char* describe(Verdict verdict) noexcept;

/// Follows one wait.
class Probe {
  public:
    Probe(ProbeTarget target, const Deadlines& limits);

    /// Call it often: it asks the server at once, and then every 1 to 10 s. It blocks for a few
    /// seconds per silent host, and throws no Error.
    [[nodiscard]] Verdict check();

  private:
    using Time = std::chrono::steady_clock::time_point;
    enum class Sign { working, awaits_standby, idle, gone, no_answer };

    [[nodiscard]] Sign ask();
    [[nodiscard]] bool host_responds() const;

    ProbeTarget target_;
    Deadlines limits_;
    Time started_ = std::chrono::steady_clock::now();
    Time due_ = started_;
    std::optional<Time> silent_since_;
    /// The transaction that waits for a standby. One statement may commit many.
    std::string waiting_xid_;
    Time waiting_since_;
};

}  // namespace tapline::pg
