// A simulated controller. It uses the agent's own transport, client, batch builder and backoff.
// Only the journal and the syncer's loop are replaced, because 10,000 of them don't fit a process.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "agent/sync/link/client.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "agent/sync/link/link_pace.hpp"
#include "agent/sync/signal.hpp"
#include "bench/outage/chain.hpp"
#include "central/ingest/fleet/devices/enrollment.hpp"
#include "common/net/backoff.hpp"

namespace tapline::bench {

/// What all controllers of a run share. They run on one thread.
struct FleetRun {
    std::chrono::hours outage{};
    int pours_per_hour = 0;  ///< of each tap, during and after the outage
    bool at_once = false;    ///< nobody waits for the end of a retry pause
    UtcTime outage_end{};
    bool measured = false;  ///< the taps stop, and each controller ends once all is acked

    std::vector<double> first_try_s{};  ///< after the outage, one per controller
    std::vector<double> caught_up_s{};  ///< likewise, until it first had nothing left to send
    std::optional<UtcTime> all_caught_up{};
    /// From a pour to its ack. A pour is live if its controller had caught up before it.
    std::vector<double> live_ms{};
    std::vector<double> behind_backlog_ms{};
    std::vector<double> steady_ms{};  ///< poured after all_caught_up
    std::int64_t acked_pours = 0;
    std::map<std::string, std::int64_t> retries{};  ///< by code
};

class SimulatedController {
  public:
    /// Enrols the device and registers its journal, as happened before the outage.
    SimulatedController(
        int tap, FleetRun& shared, pg::Session& session, const fleet::Issuer& issuer
    );

    /// A hello without the network. Returns the period over which central wants its fleet back.
    std::chrono::seconds greet_directly(pg::Session& session) const;

    /// Returns after `measured` is set and wake() is called. Throws Error{data, …} if central asks
    /// for anything but a retry.
    [[nodiscard]] boost::asio::awaitable<void> run(int port, std::chrono::seconds return_spread);

    void wake() { wake_.notify(); }

    void add_pours_to(PourTotals& totals) const;

  private:
    [[nodiscard]] wire::Hello compose_hello() const;
    [[nodiscard]] wire::Batch next_batch() const;
    [[nodiscard]] std::chrono::milliseconds time_between_pours();
    [[nodiscard]] std::chrono::milliseconds retry_pause(UtcTime now, sync::RetryCost cost);
    /// Plays the outage's pours and retries without waiting. Returns the time of the next try.
    [[nodiscard]] UtcTime replay_outage(std::chrono::seconds return_spread);
    void pour_until(UtcTime now);
    void record_ack(Seq through);

    // These return the pause before the next request.
    [[nodiscard]] boost::asio::awaitable<std::chrono::milliseconds> greet(sync::Client* client);
    [[nodiscard]] boost::asio::awaitable<std::chrono::milliseconds> send(sync::Client* client);
    [[nodiscard]] std::chrono::milliseconds obey(const wire::Problem& problem);

    int tap_;
    FleetRun& fleet_;
    SystemClock clock_;
    sync::Signal wake_{clock_};
    std::mt19937_64 random_;
    std::string name_;
    std::string journal_id_;
    wire::Boot boot_;
    wire::TrustReport trust_;
    sync::ServerCheck server_check_;
    TlsContext tls_;
    Backoff backoff_;
    sync::BatchSize batch_size_;

    std::vector<UtcTime> poured_at_;  ///< by seq - 1
    UtcTime next_pour_;
    Seq acked_ = 0;
    RowHash acked_hash_{};
    UtcTime next_hello_;
    std::optional<UtcTime> failing_since_;
    bool caught_up_ = false;
};

}  // namespace tapline::bench
