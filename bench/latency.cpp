#include "bench/latency.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
#include <optional>
#include <thread>

#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "bench/lab/bar.hpp"
#include "bench/lab/journals.hpp"
#include "bench/lab/postgres.hpp"
#include "bench/lab/statistics.hpp"
#include "bench/lab/tap.hpp"
#include "central/db/pg/array.hpp"
#include "common/error.hpp"

namespace tapline::bench {

namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;

constexpr std::chrono::microseconds look_pause{200};
constexpr std::chrono::seconds news_limit{30};
constexpr int pours_per_round = 10;
constexpr int slow_sync_ms = 180;
constexpr double slow_sync_rate = 2.3;
constexpr std::int64_t late_us = 2'000;

constexpr const char* select_visible =
    "SELECT client_tx_id FROM pours WHERE client_tx_id = ANY($1::text[])";

std::int64_t now_us() {
    const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::microseconds>(since_1970).count();
}

/// The lines of a pipe, as they come.
class Lines {
  public:
    explicit Lines(int fd) : fd_(fd) {}

    /// The next whole line; nullopt when there is none within `patience`.
    [[nodiscard]] std::optional<std::string> next(std::chrono::milliseconds patience) {
        if (buffer_.find('\n') == std::string::npos && !ended_) {
            read_more(patience);
        }
        const std::size_t at = buffer_.find('\n');
        if (at == std::string::npos) {
            return std::nullopt;
        }
        std::string line = buffer_.substr(0, at);
        buffer_.erase(0, at + 1);
        return line;
    }

    [[nodiscard]] bool ended() const noexcept { return ended_; }

  private:
    void read_more(std::chrono::milliseconds patience) {
        pollfd ready{fd_, POLLIN, 0};
        if (poll(&ready, 1, static_cast<int>(patience.count())) <= 0) {
            return;
        }
        std::array<char, 4'096> bytes{};
        const ssize_t got = read(fd_, bytes.data(), bytes.size());
        if (got > 0) {
            buffer_.append(bytes.data(), static_cast<std::size_t>(got));
        }
        ended_ = got == 0 || (got < 0 && errno != EINTR);
    }

    int fd_;
    std::string buffer_;
    bool ended_ = false;
};

/// Pours whose COMMIT returned and that PostgreSQL doesn't show yet.
class Watcher {
  public:
    explicit Watcher(PgConnection& connection) : connection_(connection) {
        connection_.prepare("visible", select_visible);
    }

    void written(const Json& line) {
        const std::int64_t written_us = line.at("at_us").get<std::int64_t>();
        under_way_[line.at("id").get<std::string>()] = written_us;
        late_ += now_us() - written_us > late_us ? 1 : 0;
    }

    [[nodiscard]] bool idle() const noexcept { return under_way_.empty(); }

    void look() {
        pg::ArrayBuilder ids;
        for (const auto& [id, written_us] : under_way_) {
            ids.text(id);
        }
        const std::int64_t before_us = now_us();
        const PgResult found = connection_.run("visible", {ids.literal()});
        const std::int64_t after_us = now_us();
        look_ms_.push_back(static_cast<double>(after_us - before_us) / 1'000);
        for (int row = 0; row < found.rows(); ++row) {
            const auto pour = under_way_.find(found.text(row, 0));
            visible_ms_.push_back(static_cast<double>(after_us - pour->second) / 1'000);
            under_way_.erase(pour);
        }
    }

    [[nodiscard]] Json describe() const {
        Json json = summary(visible_ms_);
        json["unit"] = "ms";
        json["look_p50_ms"] = rounded(median(look_ms_));
        json["looked_late"] = late_;
        return json;
    }

  private:
    PgConnection& connection_;
    std::map<std::string, std::int64_t> under_way_;  ///< id -> when its COMMIT returned
    std::vector<double> visible_ms_;
    std::vector<double> look_ms_;  ///< one look at PostgreSQL: part of the resolution
    int late_ = 0;
};

/// Until the tap has ended and every pour of it was seen.
void watch(Lines& lines, Watcher& watcher) {
    const auto patience = [&] {
        return watcher.idle() ? std::chrono::milliseconds(50) : std::chrono::milliseconds(0);
    };
    auto last_news = std::chrono::steady_clock::now();
    while (!lines.ended() || !watcher.idle()) {
        throw_if_interrupted();
        while (const std::optional<std::string> line = lines.next(patience())) {
            watcher.written(Json::parse(*line));
            last_news = std::chrono::steady_clock::now();
        }
        if (!watcher.idle()) {
            watcher.look();
            std::this_thread::sleep_for(look_pause);
        }
        if (std::chrono::steady_clock::now() - last_news > news_limit) {
            throw Error(
                ErrorKind::unreachable, "timed_out", "neither a pour nor its settling for 30 s"
            );
        }
    }
}

struct LatencyCase {
    std::string name;
    int pours = 0;
    double rate = 0;
    bool with_hint = true;
    int sync_ms = 0;
};

/// One build's central and agent. They idle during the other build's rounds.
class LatencyRun {
  public:
    LatencyRun(const Lab& lab, const LatencyCase& measured)
        : lab_(lab),
          case_(measured),
          name_("latency_" + measured.name),
          journal_(lab.directory() / name_ / "journal.db"),
          database_(lab.fresh_database(name_)),
          central_(lab.programs(), database_.url(), lab.log(name_ + "-central")),
          connection_(database_.url()),
          watcher_(connection_) {
        fs::create_directories(journal_.parent_path());
        make_journal(lab.programs(), journal_);
        const AgentOptions options{"controller-1", central_.url(), {journal_}, !case_.with_hint};
        agent_ = start_agent(lab.programs(), options, lab.log(name_ + "-agent"));
        wait_registered(connection_, 1);
    }

    void pour(int pours) {
        TapOptions options;
        options.journal = journal_;
        options.persistent = true;
        options.rate = case_.rate;
        options.count = pours;
        options.seed = ++rounds_;
        Command command = tap_command(lab_, options);
        command.arguments.insert(
            command.arguments.end(), {"--sync-ms", std::to_string(case_.sync_ms)}
        );
        command.log = lab_.log(name_ + "-tap");
        command.pipe_output = true;
        // A tap's first pour comes at once, and must not meet the previous round's last one.
        pause_for(std::chrono::milliseconds(200));
        Child tap(command);
        Lines lines(tap.output_fd());
        watch(lines, watcher_);
        tap.require_success(std::chrono::seconds(10));
    }

    [[nodiscard]] Json describe() const { return watcher_.describe(); }

  private:
    const Lab& lab_;
    LatencyCase case_;
    std::string name_;
    fs::path journal_;
    Database database_;
    Central central_;
    PgConnection connection_;
    Watcher watcher_;
    std::unique_ptr<Child> agent_;
    std::uint64_t rounds_ = 0;
};

void measure_one(const Lab& lab, const LatencyCase& measured, Json& result) {
    LatencyRun ours(lab, measured);
    std::optional<LatencyRun> before;
    if (lab.before() != nullptr) {
        before.emplace(*lab.before(), measured);
    }
    for (int left = measured.pours; left > 0; left -= pours_per_round) {
        const int pours = std::min(left, pours_per_round);
        ours.pour(pours);
        if (before) {
            before->pour(pours);
        }
    }
    result[measured.name] = ours.describe();
    say(fmt::format("latency {}: {}", measured.name, ours.describe().dump()));
    if (before) {
        result["before"][measured.name] = before->describe();
        say(fmt::format("before: {}", before->describe().dump()));
    }
}

}  // namespace

Json measure_latency(const Lab& lab, const LatencyOptions& options) {
    Json result;
    result["pours"] = options.pours;
    result["rate_per_s"] = options.rate;
    result["slow_sync_ms"] = slow_sync_ms;
    const int fewer = (options.pours + 3) / 4;
    measure_one(lab, {"with_hint", options.pours, options.rate}, result);
    measure_one(lab, {"slow_sync", fewer, slow_sync_rate, true, slow_sync_ms}, result);
    measure_one(lab, {"without_hint", fewer, options.rate, false}, result);
    return result;
}

}  // namespace tapline::bench
