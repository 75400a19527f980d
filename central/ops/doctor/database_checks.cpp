#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/assessment.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/kinds.hpp"
#include "central/ops/health/machine.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/strings.hpp"

namespace tapline::central_doctor {

namespace {

// pg_settings leaves out what this role may not see.
constexpr std::string_view data_directory_sql = R"sql(
SELECT max(setting) FROM pg_settings
WHERE name = 'data_directory' AND inet_server_addr() IS NOT DISTINCT FROM inet_client_addr()
)sql";

/// These need the database, and are skipped together without it.
constexpr std::array state_check_ids{
    "durability",
    "locale",
    "revisions",
    "rules",
    "indexes",
    "hold",
    "gaps",
    "replication",
    "centrals",
    "alerts",
    "backup",
    "backup_copy",
    "drift",
    "balances",
    "fleet"};

/// Each check takes its problems from the list that `status` shows, and `fleet` takes the rest.
class StateChecks {
  public:
    StateChecks(const health::State& state, Report& report)
        : state_(state), report_(report), problems_(health::find_problems(state)) {
        // The doctor measures these itself, at this moment.
        std::erase_if(problems_, [](const health::Problem& problem) {
            return problem.kind == "backup_missing" || problem.kind == "backup_damaged";
        });
    }

    void check_part(const std::string& part, const std::string& if_healthy) {
        report_.add_problems(part, take_part(part), if_healthy);
    }

    void check_hold() { report_.add_problems("hold", take_part("safety", "hold"), "none is open"); }

    void check_replication() {
        const health::Replication& replication = state_.replication;
        const auto problems = take_part("replication");
        if (replication.standbys.empty() && !replication.copy && problems.empty()) {
            const char* why = replication.is_primary ? "there is no standby" : "this is a standby";
            report_.add({"replication", Verdict::skip, why});
            return;
        }
        std::vector<std::string> parts{
            replication.synchronous_standby_names.empty() ? "asynchronous" : "synchronous"};
        for (const auto& [name, lag_bytes] : replication.standbys) {
            parts.push_back(
                lag_bytes ? fmt::format("{} is {} MiB behind", name, *lag_bytes >> 20)
                          : name + " is connected (its lag needs a slot or pg_read_all_stats)"
            );
        }
        if (replication.copy) {
            parts.push_back(fmt::format(
                "the continuous copy is {} MiB behind", replication.copy->lag_bytes >> 20
            ));
        }
        report_.add_problems("replication", problems, joined(parts, "; "));
    }

    void check_centrals() {
        std::vector<std::string> running;
        for (const health::Central& central : health::running_centrals(state_)) {
            running.push_back(fmt::format("{} runs {}", central.name, central.version));
        }
        if (!running.empty() || state_.unread.contains("centrals")) {
            check_part("centrals", joined(running, "; "));
            explain_unchecked_centrals();
        } else {
            report_.add_finding("centrals", "no_central", "No central reports to this database.");
        }
    }

    void check_alerts() {
        if (state_.unread.contains("alerts") || state_.alerts.is_on) {
            check_part("alerts", "no webhook has refused a message; `alerts test` sends one");
        } else {
            report_.add({"alerts", Verdict::skip, "no central sends alerts"});
        }
    }

    void check_backups() {
        auto problems = take_part("safety", "backup");
        for (const char* id : {health::backup_job_check, health::backup_unit_check}) {
            std::ranges::copy(take_stored(id), std::back_inserter(problems));
        }
        report_.add_problems(
            "backup", problems, "the newest verified one is from " + state_.backup.iso_utc()
        );
        problems = take_part("safety");
        const health::OffsiteCopy& copy = state_.offsite;
        if (!problems.empty() || copy.newest.known()) {
            report_.add_problems(
                "backup_copy",
                problems,
                "the copy command last succeeded with the backup from " + copy.newest.iso_utc()
            );
        } else {
            report_.add({"backup_copy", Verdict::unknown, "the first copy isn't due yet"});
        }
    }

    void check_nightly(const std::string& id, bool is_shown) {
        const auto problems = take_stored(id);
        const auto& results = state_.checks;
        const auto result =
            std::ranges::find(results, id, [](const auto& one) { return one.check.id; });
        if (!is_shown) {
            return;
        }
        if (!problems.empty()) {
            report_.add_problems(id, problems, "");
        } else if (result == results.end() || result->expires.utc_s < state_.now.utc_s) {
            report_.add(
                {id,
                 Verdict::unknown,
                 "no recent `backup take` has checked this",
                 "Run `tapline-central doctor --full`."}
            );
        } else {
            Check check = result->check;
            check.measured += ", at " + result->measured.iso_utc();
            report_.add(check);
        }
    }

    void check_fleet() {
        constexpr std::size_t max_listed = 20;
        std::erase_if(problems_, [this](const health::Problem& problem) {
            return health::severity_of(problem) == ProblemSeverity::notice ||
                   is_measured_here(problem);
        });
        health::remove_accepted(health::accepted_names(state_), problems_);
        std::ranges::stable_sort(problems_, std::greater(), health::severity_of);
        problems_.resize(std::min(problems_.size(), max_listed));
        const auto unchecked = health::unchecked_devices(state_);
        if (problems_.empty() && !unchecked.empty()) {
            report_.add(
                {"fleet",
                 Verdict::unknown,
                 "no recent report covers every check of " + first_few(unchecked, 5),
                 "On each, run `sudo tapline-agent report`. Its `status` "
                 "says what it can't check."}
            );
        } else {
            report_.add_problems("fleet", problems_, "no device or pour needs attention");
        }
    }

  private:
    /// The service may be unable to check what the doctor, under sudo, can.
    void explain_unchecked_centrals() {
        const auto& results = state_.checks;
        for (const health::Central& central : health::running_centrals(state_)) {
            if (std::ranges::find(results, central.name, &health::CheckResult::source) ==
                results.end()) {
                report_.add(
                    {"centrals",
                     Verdict::unknown,
                     central.name + " has stored no results of its own checks",
                     "Unless it has only just started, read its log."}
                );
            }
            for (const health::CheckResult& result : results) {
                if (result.source == central.name && result.check.verdict == Verdict::unknown) {
                    report_.add(
                        {"centrals",
                         Verdict::unknown,
                         fmt::format(
                             "{} can't check {}: {}",
                             central.name,
                             result.check.id,
                             result.check.measured
                         ),
                         result.check.what_to_do.empty()
                             ? ""
                             : "Let the service's user and role read that."}
                    );
                }
            }
        }
    }

    [[nodiscard]] std::vector<health::Problem> take(const auto& belongs) {
        std::vector<health::Problem> taken;
        std::ranges::copy_if(problems_, std::back_inserter(taken), belongs);
        std::erase_if(problems_, belongs);
        return taken;
    }

    [[nodiscard]] std::vector<health::Problem> take_part(
        std::string_view part, std::string_view only_kind = {}
    ) {
        return take([&](const health::Problem& problem) {
            const bool belongs = only_kind.empty() ? health::find_kind(problem.kind)->part == part
                                                   : problem.kind == only_kind;
            return belongs || (problem.kind == "unread" && problem.key == part);
        });
    }

    [[nodiscard]] std::vector<health::Problem> take_stored(std::string_view id) {
        return take([id](const health::Problem& problem) {
            return health::find_kind(problem.kind)->part == "checks" && problem.subject == id;
        });
    }

    /// Whether only a central on this machine has stored it, whose checks the doctor repeats.
    [[nodiscard]] bool is_measured_here(const health::Problem& problem) const {
        constexpr std::array<std::string_view, 4> only_by_serve{
            "settings", "units", "ping", "wal_archive"};
        return problem.kind == "server_check" &&
               !std::ranges::contains(only_by_serve, problem.subject) &&
               std::ranges::none_of(state_.checks, [&problem](const health::CheckResult& result) {
                   return result.check.code == problem.code &&
                          !health::is_on_this_host(result.source);
               });
    }

    const health::State& state_;
    Report& report_;
    std::vector<health::Problem> problems_;
};

std::string applied_heads(pg::Session& session) {
    std::vector<std::string> heads;
    for (const auto& part : revision::without_foreign_app(revision::load_lineages({}), session)) {
        heads.append_range(revision::Ledger(session).heads(part.name));
    }
    return joined(heads);
}

void report_obstacle(const Error& obstacle, Report& report) {
    report.add({"database", Verdict::ok, "PostgreSQL answers"});
    for (const std::string id : state_check_ids) {
        if (id == "revisions") {
            report.add_problems(id, {health::schema_problem(obstacle)}, "");
        } else {
            report.add({id, Verdict::skip, "this needs tapline's current schema"});
        }
    }
}

std::optional<DatabaseFacts> check_state(
    const Scope& scope, const pg::DatabaseUrl& url, Report& report
) {
    pg::Session session = health::connect_for_checks(url.url, doctor_application);
    health::State gate;
    std::optional<Error> obstacle;
    std::string heads;
    health::read_part(session, gate, "revisions", [&] {
        obstacle = access::find_schema_obstacle(session);
        heads = obstacle ? "" : applied_heads(session);
    });
    if (obstacle) {
        report_obstacle(*obstacle, report);
        return std::nullopt;
    }
    DatabaseFacts facts;
    health::IdleTapFinder idle_taps;
    facts.state = health::read_state(session, idle_taps);
    facts.state.unread.merge(gate.unread);
    health::read_stale_grants(session, facts.state);
    facts.state.policy = scope.policy;
    report.ignore(health::accepted_names(facts.state));
    facts.clock_offset_ms = health::measure_clock_offset_ms(session);
    facts.data_directory = session.text(data_directory_sql);

    const health::DatabaseServer& server = facts.state.database;
    StateChecks checks(facts.state, report);
    checks.check_part(
        "database",
        fmt::format(
            "PostgreSQL {} is writable; {} of {} connections; WAL archiving is {}",
            session.server_version() / 10'000,
            server.connections,
            server.max_connections,
            server.archives_wal ? "on" : "off"
        )
    );
    checks.check_part("durability", "fsync, full_page_writes and autovacuum are on");
    check_locale(session, report);
    checks.check_part("revisions", heads);
    checks.check_part("rules", "the settling rules fit the schema, and their history is recorded");
    check_indexes(session, report);
    checks.check_hold();
    checks.check_part("gaps", "no lost period waits for review");
    checks.check_replication();
    checks.check_centrals();
    checks.check_alerts();
    checks.check_backups();
    for (const std::string_view id : health::nightly_checks) {
        checks.check_nightly(std::string(id), !scope.has_run_nightly);
    }
    checks.check_fleet();
    return facts;
}

}  // namespace

std::optional<DatabaseFacts> check_database(const Scope& scope, Report& report) {
    std::optional<pg::DatabaseUrl> url;
    std::optional<DatabaseFacts> facts;
    try {
        url = scope.database();
        facts = check_state(scope, *url, report);
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            report.add_finding("database", "database", error.what());
        } else {
            report.add_error("database", error);
        }
        for (const char* id : state_check_ids) {
            report.add({id, Verdict::skip, "this needs the database"});
        }
    }
    if (url) {
        check_hosts(*url, report);
    } else {
        report.add({"database_hosts", Verdict::skip, "there is no URL"});
    }
    return facts;
}

}  // namespace tapline::central_doctor
