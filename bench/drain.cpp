#include "bench/drain.hpp"

#include <algorithm>
#include <functional>
#include <map>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "bench/drain_load.hpp"
#include "bench/lab/postgres.hpp"
#include "bench/lab/proc_stat.hpp"
#include "bench/lab/statistics.hpp"
#include "bench/lab/tls_central.hpp"
#include "central/ingest/trust/files.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::bench {

namespace {

namespace fs = std::filesystem;
using Clock = std::chrono::steady_clock;
using Json = nlohmann::ordered_json;

constexpr std::chrono::milliseconds poll_pause{20};
constexpr std::int64_t agent_batch_rows = 500;

constexpr const char* select_counts =
    "SELECT (SELECT count(*) FROM pours), (SELECT count(*) FROM tapline.receipt),"
    " (SELECT count(*) FROM tapline.quarantine)";

constexpr const char* select_dated =
    "SELECT count(*) FROM tapline.receipt WHERE time_quality IN ('exact', 'corrected')";

// A transaction that settles stamps all its receipts with its id, so that the rows tell how they
// were grouped, without asking central.
constexpr const char* select_group_shape =
    "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY t.n),"
    " percentile_disc(0.5) WITHIN GROUP (ORDER BY t.journals), count(*)"
    " FROM (SELECT count(*) AS n, count(DISTINCT journal_id) AS journals"
    "  FROM tapline.receipt GROUP BY xmin::text) AS t";

struct GroupShape {
    std::int64_t rows = 0;
    std::int64_t journals = 0;
    std::int64_t transactions = 0;
};

struct Side {
    double rows_per_s = 0;
    double seconds = 0;
    double postgresql_cpu_s = 0;
    double central_cpu_s = 0;
    double agents_cpu_s = 0;
    double bare_cpu_s = 0;
    std::int64_t dated_rows = 0;
    GroupShape shape;
};

double seconds_since(Clock::time_point start) {
    return std::chrono::duration<double>(Clock::now() - start).count();
}

GroupShape read_shape(PgConnection& connection) {
    const PgResult result = connection.exec(select_group_shape);
    return {result.integer(0, 0), result.integer(0, 1), result.integer(0, 2)};
}

/// A figure of a run that lost or refused rows means nothing.
void require_all_settled(PgConnection& connection, std::int64_t rows) {
    const PgResult counts = connection.exec(select_counts);
    if (counts.integer(0, 0) == rows && counts.integer(0, 1) == rows && counts.integer(0, 2) == 0) {
        return;
    }
    throw Error(
        ErrorKind::data,
        "rows_differ",
        fmt::format(
            "{} rows went in; {} pours, {} receipts, {} in quarantine",
            rows,
            counts.text(0, 0),
            counts.text(0, 1),
            counts.text(0, 2)
        ),
        "this is a defect of tapline or of the benchmark, not a slow run"
    );
}

class Drain {
  public:
    Drain(const Lab& lab, const DrainOptions& options)
        : lab_(lab), options_(options), load_(lab, options) {}

    [[nodiscard]] Side run_tapline(int round) const;
    [[nodiscard]] Side run_tls(int round) const;
    [[nodiscard]] Side run_bare(std::int64_t transaction_rows) const;

  private:
    /// Deals fresh copies of the journals out to the agents.
    [[nodiscard]] std::vector<AgentOptions> make_fleet(const std::string& central_url) const;
    [[nodiscard]] Side time_fleet(
        const std::vector<AgentOptions>& fleet, const Database& database, pid_t central, int round
    ) const;
    void check_result(PgConnection& connection, Side& side) const;

    const Lab& lab_;
    const DrainOptions& options_;
    DrainLoad load_;
};

std::vector<AgentOptions> Drain::make_fleet(const std::string& central_url) const {
    std::vector<AgentOptions> fleet;
    for (int agent = 1; agent <= options_.agents; ++agent) {
        fleet.push_back({fmt::format("controller-{}", agent), central_url, {}});
    }
    std::size_t next = 0;
    for (const fs::path& journal : load_.copy_backlog()) {
        fleet[next++ % fleet.size()].journals.push_back(journal);
    }
    return fleet;
}

void Drain::check_result(PgConnection& connection, Side& side) const {
    require_all_settled(connection, options_.rows);
    if (options_.revision == BarRevision::r0016 && count_unfinished(connection) > 0) {
        throw Error(
            ErrorKind::data,
            "rows_differ",
            "a visit is still locked, or a pour lacks its visit or its line for the till",
            "this is a defect of tapline or of the benchmark, not a slow run"
        );
    }
    side.shape = read_shape(connection);
    side.dated_rows = connection.exec(select_dated).integer(0, 0);
}

Side Drain::run_tapline(int round) const {
    const Database database = load_.copy_database();
    const fs::path log = lab_.log(fmt::format("drain-{}-central", round));
    const Central central(lab_.programs(), database.url(), log);
    return time_fleet(make_fleet(central.url()), database, central.pid(), round);
}

Side Drain::run_tls(int round) const {
    const Database database = load_.copy_database();
    const fs::path tls = lab_.directory() / fmt::format("drain-{}-tls", round);
    fs::create_directories(tls);
    static_cast<void>(trust::init(tls, {"127.0.0.1"}, system_clock().now_utc()));
    const TlsCentral central(lab_, database.url(), tls, "");
    auto fleet = make_fleet(fmt::format("https://127.0.0.1:{}", central.port()));
    for (AgentOptions& agent : fleet) {
        agent.state_dir = lab_.directory() / agent.name;
        enroll_agent(lab_.programs(), agent, database.url(), tls);
    }
    return time_fleet(fleet, database, central.pid(), round);
}

Side Drain::time_fleet(
    const std::vector<AgentOptions>& fleet, const Database& database, pid_t central, int round
) const {
    PgConnection watcher(database.url());
    const double postgresql_before = cpu_seconds_with_children(lab_.cluster().postmaster());
    const double central_before = cpu_seconds(central);
    const Clock::time_point start = Clock::now();
    std::vector<std::unique_ptr<Child>> agents;
    for (const AgentOptions& agent : fleet) {
        const fs::path log = lab_.log(fmt::format("drain-{}-{}", round, agent.name));
        agents.push_back(start_agent(lab_.programs(), agent, log));
    }
    const auto drained = [&] {
        for (const auto& agent : agents) {
            if (!agent->running()) {
                agent->require_success(std::chrono::seconds(0));
                throw Error(ErrorKind::data, "failed", "an agent ended in mid-work");
            }
        }
        return moved_rows(watcher) >= options_.rows;
    };
    wait_until(drained, lab_.options().limit, "every pour is settled", poll_pause);
    Side side;
    side.seconds = seconds_since(start);
    side.rows_per_s = static_cast<double>(options_.rows) / side.seconds;
    side.postgresql_cpu_s =
        cpu_seconds_with_children(lab_.cluster().postmaster()) - postgresql_before;
    side.central_cpu_s = cpu_seconds(central) - central_before;
    for (const auto& agent : agents) {
        side.agents_cpu_s += cpu_seconds(agent->pid());
    }
    check_result(watcher, side);
    return side;
}

Side Drain::run_bare(std::int64_t transaction_rows) const {
    const Database database = load_.copy_database();
    const std::int64_t per_journal = std::min(agent_batch_rows, options_.rows / options_.journals);
    const auto journals =
        std::clamp<std::int64_t>(transaction_rows / per_journal, 1, options_.journals);
    const double postgresql_before = cpu_seconds_with_children(lab_.cluster().postmaster());
    Command command;
    command.arguments = {fs::read_symlink("/proc/self/exe"), "bare"};
    for (const auto& [option, value] : {
             std::pair<std::string, std::int64_t>{"--rows", options_.rows},
             {"--journals", options_.journals},
             {"--transaction-rows", transaction_rows},
             {"--transaction-journals", journals},
         }) {
        command.arguments.insert(command.arguments.end(), {option, std::to_string(value)});
    }
    command.environment["DATABASE_URL"] = database.url();
    command.log = lab_.log("drain-bare");
    const Json report = Json::parse(output_of(command, lab_.options().limit));
    Side side;
    side.postgresql_cpu_s =
        cpu_seconds_with_children(lab_.cluster().postmaster()) - postgresql_before;
    side.seconds = report.at("seconds").get<double>();
    side.rows_per_s = static_cast<double>(options_.rows) / side.seconds;
    side.bare_cpu_s = report.at("cpu_s").get<double>();
    PgConnection watcher(database.url());
    check_result(watcher, side);
    return side;
}

Json describe_side(const Side& side) {
    Json json;
    json["rows_per_s"] = rounded(side.rows_per_s, 0);
    json["seconds"] = rounded(side.seconds);
    json["postgresql_cpu_s"] = rounded(side.postgresql_cpu_s, 2);
    if (side.bare_cpu_s > 0) {
        json["bare_cpu_s"] = rounded(side.bare_cpu_s, 2);
    } else {
        json["central_cpu_s"] = rounded(side.central_cpu_s, 2);
        json["agents_cpu_s"] = rounded(side.agents_cpu_s, 2);
    }
    json["dated_rows"] = side.dated_rows;
    json["transactions"] = side.shape.transactions;
    json["rows_per_transaction"] = side.shape.rows;
    json["journals_per_transaction"] = side.shape.journals;
    return json;
}

double median_of(const std::vector<Side>& sides, double Side::*figure) {
    std::vector<double> values;
    values.reserve(sides.size());
    for (const Side& side : sides) {
        values.push_back(side.*figure);
    }
    return median(values);
}

Json medians(const std::vector<Side>& sides) {
    Json json;
    json["rows_per_s"] = rounded(median_of(sides, &Side::rows_per_s), 0);
    json["postgresql_cpu_s"] = rounded(median_of(sides, &Side::postgresql_cpu_s), 2);
    json["central_cpu_s"] = rounded(median_of(sides, &Side::central_cpu_s), 2);
    json["agents_cpu_s"] = rounded(median_of(sides, &Side::agents_cpu_s), 2);
    json["bare_cpu_s"] = rounded(median_of(sides, &Side::bare_cpu_s), 2);
    return json;
}

/// Returns the rows per transaction at which one session is fastest, and notes each trial.
std::int64_t find_bare_rows(const Drain& drain, Json& trials) {
    std::map<double, std::int64_t> rows_by_speed;
    for (const std::int64_t rows : {500, 2'000, 4'000, 12'500}) {
        const Side side = drain.run_bare(rows);
        say(fmt::format("bare, {} rows per transaction: {:.0f} rows/s", rows, side.rows_per_s));
        trials.push_back(describe_side(side));
        rows_by_speed[side.rows_per_s] = rows;
    }
    return rows_by_speed.rbegin()->second;
}

using DrainRunners = std::vector<std::pair<std::string, std::function<Side(int)>>>;
using DrainRuns = std::map<std::string, std::vector<Side>>;

Json run_drain_round(DrainRunners runners, int round, DrainRuns& runs) {
    if (round % 2 == 0) {
        std::reverse(runners.begin(), runners.end());
    }
    Json json;
    json["first"] = runners.front().first;
    for (const auto& [name, run] : runners) {
        runs[name].push_back(run(round));
        json[name] = describe_side(runs[name].back());
        say(fmt::format("drain round {}, {}: {}", round, name, json[name].dump()));
    }
    json["ratio"] = rounded(runs["tapline"].back().rows_per_s / runs["bare"].back().rows_per_s);
    return json;
}

double median_speed_ratio(const std::vector<Side>& sides, const std::vector<Side>& references) {
    std::vector<double> ratios;
    for (std::size_t round = 0; round < sides.size(); ++round) {
        ratios.push_back(sides[round].rows_per_s / references[round].rows_per_s);
    }
    return rounded(median(ratios));
}

/// Estimates the runs with agents on machines of their own: the time shrinks with the CPU time.
std::vector<Side> without_agents(std::vector<Side> sides) {
    for (Side& side : sides) {
        side.rows_per_s *= 1 + side.agents_cpu_s / (side.postgresql_cpu_s + side.central_cpu_s);
    }
    return sides;
}

}  // namespace

double drain_once(const Lab& lab, const DrainOptions& options, int round) {
    return Drain(lab, options).run_tapline(round).rows_per_s;
}

Json measure_drain(const Lab& lab, const DrainOptions& options) {
    const Drain drain(lab, options);
    const auto before =
        lab.before() != nullptr ? std::make_unique<Drain>(*lab.before(), options) : nullptr;
    Json trials = Json::array();
    const std::int64_t bare_rows =
        options.bare_rows > 0 ? options.bare_rows : find_bare_rows(drain, trials);
    // Each side runs next to the one that it is compared with.
    DrainRunners runners;
    if (options.tls) {
        runners.emplace_back("tls", [&](int round) { return drain.run_tls(round); });
    }
    runners.emplace_back("tapline", [&](int round) { return drain.run_tapline(round); });
    runners.emplace_back("bare", [&](int) { return drain.run_bare(bare_rows); });
    if (before) {
        runners.emplace_back("before", [&](int round) { return before->run_tapline(round); });
    }
    DrainRuns runs;
    Json rounds = Json::array();
    for (int round = 1; round <= options.rounds; ++round) {
        rounds.push_back(run_drain_round(runners, round, runs));
    }
    Json result;
    result["revision"] = options.revision == BarRevision::r0016 ? "0016" : "0001";
    result["rows"] = options.rows;
    result["journals"] = options.journals;
    result["agents"] = options.agents;
    result["ratio_median"] = median_speed_ratio(runs["tapline"], runs["bare"]);
    result["ratio_without_agents_median"] =
        median_speed_ratio(without_agents(runs["tapline"]), runs["bare"]);
    if (options.tls) {
        result["tls_ratio_median"] = median_speed_ratio(runs["tls"], runs["tapline"]);
    }
    if (before) {
        result["before_ratio_median"] = median_speed_ratio(runs["before"], runs["bare"]);
        result["before_ratio_without_agents_median"] =
            median_speed_ratio(without_agents(runs["before"]), runs["bare"]);
    }
    for (const auto& [name, sides] : runs) {
        result[name + "_median"] = medians(sides);
    }
    result["bare_trials"] = trials;
    result["rounds"] = rounds;
    return result;
}

}  // namespace tapline::bench
