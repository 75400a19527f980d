#include "bench/outage/outage.hpp"

#include <algorithm>
#include <deque>

#include <sched.h>
#include <unistd.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "bench/lab/proc_stat.hpp"
#include "bench/lab/statistics.hpp"
#include "bench/lab/tls_central.hpp"
#include "bench/outage/controller.hpp"
#include "central/ingest/trust/files.hpp"

namespace tapline::bench {

namespace {

using Json = nlohmann::ordered_json;

constexpr int spare_connections = 500;
constexpr std::size_t starts_per_turn = 16;

class OutageRun {
  public:
    OutageRun(const Lab& lab, const OutageOptions& options)
        : lab_(lab),
          options_(options),
          tls_(lab.directory() / "outage-tls"),
          database_(lab.cluster(), "outage", "template0"),
          session_(pg::ConnectOptions{database_.url()}),
          fleet_{std::chrono::hours(options.hours), options.pours_per_hour, options.at_once} {}

    [[nodiscard]] Json measure() {
        prepare();
        const std::int64_t bytes_before = database_bytes();
        Json json{
            {"controllers", options_.controllers},
            {"centrals", options_.centrals},
            {"hours", options_.hours},
            {"pours_per_hour", options_.pours_per_hour},
            {"at_once", options_.at_once},
            {"standby", options_.standby}};
        end_outage();
        json["recovery"] =
            run_until([this] { return fleet_.caught_up_s.size() == controllers_.size(); });
        fleet_.all_caught_up = system_clock().now_utc();
        const UtcTime end = *fleet_.all_caught_up + std::chrono::seconds(options_.steady_s);
        json["steady"] = run_until([end] { return system_clock().now_utc() >= end; });
        for (const TlsCentral& central : centrals_) {
            json["central_peak_rss_mib"].push_back(memory_of(central.pid()).highest_kib / 1'024);
        }
        json["postgresql_pss_mib"] = pss_kib_with_children(lab_.cluster().postmaster()) / 1'024;
        const PourTotals totals = finish();
        json["recovery"]["first_try_s"] = summary(fleet_.first_try_s);
        json["recovery"]["caught_up_s"] = summary(fleet_.caught_up_s);
        json["recovery"]["live_pour_ms"] = summary(fleet_.live_ms);
        json["recovery"]["pour_behind_backlog_ms"] = summary(fleet_.behind_backlog_ms);
        json["steady"]["live_pour_ms"] = summary(fleet_.steady_ms);
        json["retries"] = fleet_.retries;
        json["pours_settled_once"] = totals.pours;
        json["database_growth_mib"] = (database_bytes() - bytes_before) / 1'024 / 1'024;
        return json;
    }

  private:
    void prepare() {
        raise_file_limit(options_.controllers + spare_connections);
        upgrade_database(lab_.programs(), database_.url(), lab_.log("outage-upgrade"));
        seed_chain(database_.url(), options_.controllers);
        say(fmt::format("enrolling {} controllers", options_.controllers));
        std::filesystem::create_directories(tls_);
        const auto material = trust::init(tls_, {"127.0.0.1"}, system_clock().now_utc());
        const fleet::Issuer issuer{material.authority.value(), material.roots};
        session_.run("SET synchronous_commit = off");
        for (int tap = 1; tap <= options_.controllers; ++tap) {
            throw_if_interrupted();
            controllers_.emplace_back(tap, fleet_, session_, issuer);
        }
        session_.run("VACUUM ANALYZE");
        session_.run("CHECKPOINT");
        if (options_.standby) {
            standby_.emplace(lab_.directory() / "standby", lab_.cluster());
        }
    }

    void end_outage() {
        const std::chrono::seconds return_spread = controllers_.front().greet_directly(session_);
        say("the outage ends");
        fleet_.outage_end = system_clock().now_utc();
        const std::string settings = fmt::format(
            "[gateway]\nmax_connections = {0}\nmax_connections_per_address = {0}\n",
            options_.controllers + spare_connections
        );
        for (int i = 0; i < options_.centrals; ++i) {
            centrals_.emplace_back(lab_, database_.url(), tls_, settings);
        }
        // Real controllers have processors of their own, so they never wait for the server's work.
        const sched_param lowest_real_time{1};
        if (::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &lowest_real_time) != 0) {
            say("without root, the simulator waits for CPU time too, which adds to the latencies");
        }
        running_ = controllers_.size();
        start_controllers(0, return_spread);
    }

    /// Each turn of the event loop starts a few. If one turn started all, this thread would keep
    /// their connections silent for longer than central waits, which no real fleet does.
    void start_controllers(std::size_t first, std::chrono::seconds return_spread) {
        const std::size_t end = std::min(first + starts_per_turn, controllers_.size());
        for (std::size_t i = first; i < end; ++i) {
            boost::asio::co_spawn(
                io_,
                controllers_[i].run(centrals_[i % centrals_.size()].port(), return_spread),
                [this](std::exception_ptr failure) {
                    --running_;
                    if (failure) {
                        std::rethrow_exception(failure);
                    }
                }
            );
        }
        if (end < controllers_.size()) {
            boost::asio::post(io_, [this, end, return_spread] {
                start_controllers(end, return_spread);
            });
        }
    }

    [[nodiscard]] std::map<std::string, double> cpu_so_far() const {
        std::map<std::string, double> seconds{
            {"postgresql", cpu_seconds_with_children(lab_.cluster().postmaster())},
            {"simulator", cpu_seconds(::getpid())}};
        for (const TlsCentral& central : centrals_) {
            seconds["centrals"] += cpu_seconds(central.pid());
        }
        if (standby_) {
            seconds["standby"] = cpu_seconds_with_children(standby_->postmaster());
        }
        return seconds;
    }

    /// Returns the length and the cost of that period.
    Json run_until(const std::function<bool()>& done) {
        const MonoTime began = system_clock().now_mono();
        const auto cpu_before = cpu_so_far();
        const std::int64_t acked_before = fleet_.acked_pours;
        int turns = 0;
        const auto turn = [&] {
            io_.run_for(std::chrono::milliseconds(100));
            if (++turns % 150 == 0) {
                say(fmt::format(
                    "{} controllers have caught up, {} pours are acked",
                    fleet_.caught_up_s.size(),
                    fleet_.acked_pours
                ));
            }
            return done();
        };
        wait_until(turn, lab_.options().limit, "the fleet delivers its pours", {});
        const std::chrono::duration<double> took = system_clock().now_mono() - began;
        Json json{
            {"seconds", rounded(took.count(), 1)}, {"pours", fleet_.acked_pours - acked_before}};
        for (const auto& [name, seconds] : cpu_so_far()) {
            json["cpu_s"][name] = rounded(seconds - cpu_before.at(name), 1);
        }
        return json;
    }

    [[nodiscard]] PourTotals finish() {
        fleet_.measured = true;
        for (SimulatedController& controller : controllers_) {
            controller.wake();
        }
        run_until([this] { return running_ == 0; });
        PourTotals totals;
        for (const SimulatedController& controller : controllers_) {
            controller.add_pours_to(totals);
        }
        check_chain(database_.url(), totals);
        return totals;
    }

    [[nodiscard]] std::int64_t database_bytes() {
        return session_.run("SELECT pg_database_size(current_database())")[0].integer(0);
    }

    const Lab& lab_;
    OutageOptions options_;
    std::filesystem::path tls_;
    std::optional<Cluster> standby_;
    Database database_;
    pg::Session session_;
    FleetRun fleet_;
    std::deque<TlsCentral> centrals_;
    std::deque<SimulatedController> controllers_;
    std::size_t running_ = 0;
    boost::asio::io_context io_;  ///< destroyed first: its coroutines refer to the controllers
};

}  // namespace

Json measure_outage(const Lab& lab, const OutageOptions& options) {
    return OutageRun(lab, options).measure();
}

}  // namespace tapline::bench
