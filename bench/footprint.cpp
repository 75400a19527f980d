#include "bench/footprint.hpp"

#include <algorithm>
#include <list>
#include <optional>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "bench/lab/journals.hpp"
#include "bench/lab/loop_disk.hpp"
#include "bench/lab/postgres.hpp"
#include "bench/lab/proc_stat.hpp"
#include "bench/lab/statistics.hpp"
#include "bench/lab/tap.hpp"
#include "common/error.hpp"

namespace tapline::bench {

namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;

constexpr std::int64_t idle_rows = 1'000;
constexpr double paced_rate = 5;
// The agent syncs after 5 quiet seconds, ext4 commits every 5 and the kernel writes back
// pages older than 30 seconds: only then is a disk without orders silent.
constexpr std::chrono::seconds settle_time{12};

/// Differences of the counters over a period.
struct Period {
    double seconds = 0;
    std::int64_t switches = 0;
    std::int64_t bytes = 0;
    std::int64_t sectors = 0;
    double cpu_s = 0;
};

class Meter {
  public:
    Meter(pid_t pid, const std::string& device) : pid_(pid), device_(device), start_(read()) {}

    [[nodiscard]] Period so_far() const {
        const Period now = read();
        return {
            now.seconds - start_.seconds,
            now.switches - start_.switches,
            now.bytes - start_.bytes,
            now.sectors - start_.sectors,
            now.cpu_s - start_.cpu_s,
        };
    }

  private:
    [[nodiscard]] Period read() const {
        const std::chrono::duration<double> now =
            std::chrono::steady_clock::now().time_since_epoch();
        Period period;
        period.seconds = now.count();
        if (pid_ > 0) {
            period.switches = context_switches(pid_);
            period.bytes = written_bytes(pid_);
            period.cpu_s = cpu_seconds(pid_);
        }
        if (!device_.empty()) {
            period.sectors = written_sectors(device_);
        }
        return period;
    }

    pid_t pid_;
    std::string device_;
    Period start_;
};

void quieten() {
    sync();
    pause_for(settle_time);
    sync();
    pause_for(std::chrono::seconds(1));
}

Json describe_memory(const Memory& memory) {
    const auto mib = [](std::int64_t kib) { return rounded(static_cast<double>(kib) / 1024, 2); };
    return {
        {"rss_mib", mib(memory.rss_kib)},
        {"rss_anonymous_mib", mib(memory.anonymous_kib)},
        {"rss_file_mib", mib(memory.file_kib)},
        {"highest_rss_mib", mib(memory.highest_kib)},
    };
}

class Footprint {
  public:
    Footprint(const Lab& lab, const FootprintOptions& options)
        : lab_(lab),
          options_(options),
          database_(lab.fresh_database("footprint")),
          central_(lab.programs(), database_.url(), lab.log("footprint-central")),
          connection_(database_.url()) {}

    // In this order.
    void start();
    void wait_for_ages();

    void begin_idle() { idle_.emplace(agent_->pid(), device_); }

    void end_idle();
    void measure_work();

    [[nodiscard]] const Json& report() const { return report_; }

  private:
    [[nodiscard]] Json draining();
    [[nodiscard]] std::unique_ptr<Child> agent_for(
        const fs::path& journal, const std::string& name
    );
    void wait_settled(std::int64_t rows);
    [[nodiscard]] Json paced(
        const Child& agent, const fs::path& journal, const std::string& device
    );
    [[nodiscard]] fs::path disk_directory(Json& report);

    const Lab& lab_;
    const FootprintOptions& options_;
    Database database_;
    Central central_;
    PgConnection connection_;
    std::optional<LoopDisk> disk_;
    std::string device_;
    fs::path journal_;
    std::unique_ptr<Child> agent_;
    std::optional<Meter> idle_;
    Json report_;
    std::int64_t settled_ = 0;
};

std::unique_ptr<Child> Footprint::agent_for(const fs::path& journal, const std::string& name) {
    const AgentOptions options{name, central_.url(), {journal}, false};
    return start_agent(lab_.programs(), options, lab_.log("footprint-" + name));
}

void Footprint::wait_settled(std::int64_t rows) {
    settled_ += rows;
    const auto done = [&] { return moved_rows(connection_) >= settled_; };
    wait_until(done, lab_.options().limit, "the footprint's pours are settled");
}

fs::path Footprint::disk_directory(Json& report) {
    fs::path directory = lab_.directory() / "footprint";
    fs::create_directories(directory);
    try {
        disk_.emplace(directory);
        report["disk"] = "ext4 on a loop device";
        return disk_->mounted();
    } catch (const Error& error) {
        report["disk"] = "the work directory's";
        report["sectors_skipped"] = error.what();
        return directory;
    }
}

void Footprint::end_idle() {
    const Period period = idle_->so_far();
    Json json = describe_memory(memory_of(agent_->pid()));
    json["seconds"] = rounded(period.seconds, 1);
    json["context_switches_per_s"] =
        rounded(static_cast<double>(period.switches) / period.seconds, 2);
    json["cpu_ms_per_s"] = rounded(period.cpu_s * 1'000 / period.seconds);
    json["agent_bytes"] = period.bytes;
    if (disk_) {
        json["sectors"] = period.sectors;
    }
    report_["idle"] = json;
}

Json Footprint::paced(const Child& agent, const fs::path& journal, const std::string& device) {
    TapOptions tap_options;
    tap_options.journal = journal;
    tap_options.rate = paced_rate;
    tap_options.count = static_cast<std::int64_t>(paced_rate) * options_.seconds;
    Command command = tap_command(lab_, tap_options);
    command.log = lab_.log("footprint-tap");
    say(fmt::format("a tap writes {} pours at {}/s", tap_options.count, paced_rate));
    const Meter meter(agent.pid(), device);
    Child tap(command);
    tap.require_success(std::chrono::seconds(options_.seconds + 60));
    wait_settled(tap_options.count);
    const Memory memory = memory_of(agent.pid());
    const Period work = meter.so_far();
    // The sync and the kernel's own writes come later. The last checkpoint isn't awaited.
    quieten();
    const Period disk = meter.so_far();
    const auto pours = static_cast<double>(tap_options.count);
    Json json = describe_memory(memory);
    json["pours"] = tap_options.count;
    json["rate_per_s"] = paced_rate;
    json["agent_bytes_per_pour"] = rounded(static_cast<double>(disk.bytes) / pours, 0);
    json["context_switches_per_pour"] = rounded(static_cast<double>(work.switches) / pours, 1);
    json["cpu_ms_per_pour"] = rounded(work.cpu_s * 1'000 / pours, 2);
    if (!device.empty()) {
        json["sectors_per_pour_writer_and_agent"] =
            rounded(static_cast<double>(disk.sectors) / pours, 1);
    }
    return json;
}

void Footprint::start() {
    journal_ = disk_directory(report_) / "journal.db";
    device_ = disk_ ? disk_->device() : std::string();
    make_journal(lab_.programs(), journal_);
    PourSource source(9'001, 1);
    fill_journal(journal_, source, idle_rows);
    agent_ = agent_for(journal_, "idle");
    wait_settled(idle_rows);
}

void Footprint::wait_for_ages() {
    // After new acks the agent writes its pours' ages down, once an hour, the first a minute
    // after its start: that write belongs to the pours.
    const auto ages = journal_.string() + ".tapline.ages";
    const auto written = [&] { return fs::exists(ages); };
    wait_until(written, lab_.options().limit, "the agent has written the pours' ages");
}

void Footprint::measure_work() {
    report_["paced"] = paced(*agent_, journal_, device_);
    agent_.reset();
    if (disk_) {
        quieten();
        say(fmt::format("control without agent for {} s", options_.seconds));
        const Meter meter(0, device_);
        pause_for(std::chrono::seconds(options_.seconds));
        const std::int64_t control = meter.so_far().sectors;
        report_["control_sectors"] = control;
        report_["idle"]["sectors_minus_control"] =
            report_["idle"]["sectors"].get<std::int64_t>() - control;
    }
    disk_.reset();
    report_["draining"] = draining();
}

Json Footprint::draining() {
    const fs::path journal =
        make_backlog(lab_.programs(), lab_.directory() / "footprint-drain", 1, options_.drain_rows)
            .front();
    sync();
    say(fmt::format("draining {} pours", options_.drain_rows));
    const auto agent = agent_for(journal, "draining");
    Memory most;
    const auto done = [&] {
        const Memory now = memory_of(agent->pid());
        if (now.rss_kib > most.rss_kib) {
            most = now;
        }
        return moved_rows(connection_) >= settled_ + options_.drain_rows;
    };
    wait_until(done, lab_.options().limit, "the backlog is settled");
    settled_ += options_.drain_rows;
    // Marks and the checkpoint come after the last ack.
    quieten();
    most.highest_kib = std::max(most.highest_kib, memory_of(agent->pid()).highest_kib);
    const auto rows = static_cast<double>(options_.drain_rows);
    Json json = describe_memory(most);
    json["rows"] = options_.drain_rows;
    json["agent_bytes_per_pour"] =
        rounded(static_cast<double>(written_bytes(agent->pid())) / rows, 1);
    json["cpu_us_per_pour"] = rounded(cpu_seconds(agent->pid()) * 1e6 / rows, 1);
    json["journal_bytes_per_pour"] = rounded(static_cast<double>(fs::file_size(journal)) / rows, 1);
    return json;
}

}  // namespace

Json measure_footprint(const Lab& lab, const FootprintOptions& options) {
    // Both builds idle at the same time, each on a disk of its own.
    std::list<Footprint> builds;
    builds.emplace_back(lab, options).start();
    if (lab.before() != nullptr) {
        builds.emplace_back(*lab.before(), options).start();
    }
    std::ranges::for_each(builds, &Footprint::wait_for_ages);
    quieten();
    say(fmt::format("idle for {} s", options.seconds));
    std::ranges::for_each(builds, &Footprint::begin_idle);
    pause_for(std::chrono::seconds(options.seconds));
    std::ranges::for_each(builds, &Footprint::end_idle);
    if (!options.idle_only) {
        std::ranges::for_each(builds, &Footprint::measure_work);
    }
    Json result = builds.front().report();
    if (lab.before() != nullptr) {
        result["before"] = builds.back().report();
    }
    return result;
}

}  // namespace tapline::bench
