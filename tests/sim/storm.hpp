// A fleet in a storm: agents over real files and a real PostgreSQL, in virtual time, and from one
// seed everything that can go wrong with clocks, network, cards, power, and central itself.
// Meanwhile cards change hands, and kegs and prices change.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/sim/charge_oracle.hpp"
#include "tests/sim/ledger.hpp"
#include "tests/sim/storm_bar.hpp"
#include "tests/sim/storm_central.hpp"
#include "tests/sim/storm_device.hpp"
#include "tests/sim/virtual_process.hpp"

namespace tapline::test {

struct StormOptions {
    int devices = 10;
    int pours = 600;  ///< of all devices; some don't come about
    std::chrono::minutes length{60};
    bool full = true;  ///< false: the taps' programs don't sync what they promise
    BarRevision revision = BarRevision::r0001;
    bool faults = true;  ///< a device without a time server doesn't count as a fault
    bool restores = true;
    /// The backend gets the pours that central doesn't acknowledge; only at 0016.
    bool backend_fallback = false;
    bool guess_uncertain = false;  ///< uncertain_pours = "guess"
};

inline constexpr std::uint64_t first_storm_seed = 20'261'120;

/// Returns TAPLINE_TEST_SEED, or first_storm_seed.
[[nodiscard]] std::uint64_t storm_seed();

class Storm {
  public:
    Storm(std::uint64_t seed, StormOptions options);
    ~Storm();
    Storm(const Storm&) = delete;
    Storm& operator=(const Storm&) = delete;

    /// The storm, the calm after it, and the agents' end. Throws std::runtime_error when something
    /// doesn't come to its end.
    void run();

    /// What the oracle finds wrong; empty: nothing.
    [[nodiscard]] std::vector<std::string> wrong() const;
    [[nodiscard]] ChargeReport charges() const;

    /// Everything that happened.
    [[nodiscard]] const StormLog& log() const noexcept { return log_; }

    [[nodiscard]] const Ledger& ledger() const noexcept { return ledger_; }

    /// Figures in one line.
    [[nodiscard]] std::string words() const;

    [[nodiscard]] pg::Session connect() const { return central_.connect(); }

  private:
    using Event = std::function<void()>;

    /// At the n-th handler from now the agent of that device dies.
    struct Doom {
        int device = 0;
        std::int64_t step = 0;
    };

    [[nodiscard]] std::int64_t between(std::int64_t least, std::int64_t most);
    [[nodiscard]] std::chrono::milliseconds any_time(
        std::chrono::milliseconds least, std::chrono::milliseconds most
    );
    /// Returns a number from 1 to `count`.
    [[nodiscard]] int pick(int count);
    [[nodiscard]] std::chrono::milliseconds up_to_ms(int most);
    void after(std::chrono::milliseconds time, Event event);
    /// Time goes on until then, or until done.
    void go_on(std::chrono::milliseconds time, const std::function<bool()>& done = {});
    void settle_down();
    void kill_doomed();
    void look_at_power();
    void lose_power(Device& device, const char* kind);
    void every_minute();

    // storm_plan.cpp: what happens when.
    void plan();
    void plan_clocks(Device& device);
    void plan_power(Device& device);
    void plan_card(Device& device);
    void plan_agent(Device& device);
    void plan_network();
    void plan_central();
    void plan_restores();
    void at_any_time(int times, const Event& event);

    // storm_people.cpp
    void plan_people();
    void start_pour(Device& device, int tries);
    void record_pour(Device& device, const PourTry& pour);
    void offer_pour(Device& device, const PourTry& pour);
    void hand_over_card();
    void reprice(int beer);
    /// Leaves the card without a holder, or the tap without a keg, for a while first.
    void replace(const BarChange& change);
    /// Tries until the backend accepts it.
    void change_bar(const BarChange& change);
    void review_quarantine();

    // What happens.
    void restore_central();
    void start_agent(Device& device);
    void kill_agent(Device& device);
    void power_back(Device& device);
    void restart_central(const std::function<void()>& meanwhile);
    void calm_down();
    [[nodiscard]] bool all_drained() const;

    std::uint64_t seed_;
    StormOptions options_;
    std::mt19937_64 random_;
    std::mt19937_64 net_dice_;
    TempDir directory_;
    boost::asio::io_context io_;
    SimClock clock_;
    StormLog log_{clock_};
    Ledger ledger_;
    StormCentral central_;
    StormBar bar_;
    VirtualProcess process_{clock_, seed_};  ///< after the database, which starts in real time
    ChargeOracle oracle_;
    StormNet net_;
    StormMachine machine_;
    std::vector<std::unique_ptr<Device>> devices_;
    std::multimap<MonoTime, Event> agenda_;
    std::int64_t steps_ = 0;
    std::vector<Doom> doomed_;
    std::vector<Device*> cuts_due_;  ///< their cards are armed to lose power
    std::vector<int> poured_;        ///< by device
    int slowness_ = 1;               ///< of central
    bool reprice_next_pour_ = false;
};

}  // namespace tapline::test
