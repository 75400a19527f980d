#include <algorithm>
#include <array>
#include <set>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/indexes.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/assessment.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/kinds.hpp"
#include "central/ops/health/machine.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/ops/health/server_problems.hpp"
#include "common/strings.hpp"

namespace tapline::central_doctor {

namespace {

// pg_settings leaves out what this role may not see.
constexpr std::string_view data_directory_sql = R"sql(
SELECT max(setting) FROM pg_settings
WHERE name = 'data_directory' AND inet_server_addr() IS NOT DISTINCT FROM inet_client_addr()
)sql";

// -> the encoding, and the collations in use whose library has another version now
constexpr std::string_view locale_state_sql = R"sql(
SELECT current_setting('server_encoding'), string_agg(name, ', ' ORDER BY name) FROM (
    SELECT 'the default collation' AS name FROM pg_database
    WHERE datname = current_database() AND datcollversion <> pg_database_collation_actual_version(oid)
    UNION ALL
    SELECT format('the collation %I', collname) FROM (SELECT oid, collname, collversion FROM pg_collation
        WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass) OFFSET 0) used
    WHERE collversion <> pg_collation_actual_version(oid)) changed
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
        if (replication.standbys.empty() && problems.empty()) {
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
        report_.add_problems("replication", problems, joined(parts, "; "));
    }

    void check_centrals() {
        std::vector<std::string> running;
        for (const health::Central& central : health::running_centrals(state_)) {
            running.push_back(fmt::format("{} runs {}", central.name, central.version));
        }
        if (!running.empty() || state_.unread.contains("centrals")) {
            check_part("centrals", joined(running, "; "));
        } else if (const auto problem = health::no_central_problem(state_)) {
            report_.add_finding("centrals", problem->code, "No central reports to this database.");
        } else {
            report_.add(
                {"centrals",
                 Verdict::unknown,
                 "this needs the revision t0019_server",
                 "Run `tapline-central upgrade` (`change apply` in production), and repeat "
                 "`grants`."}
            );
        }
    }

    void check_alerts() {
        if (state_.unread.contains("alerts") || (state_.alerts && state_.alerts->is_on)) {
            check_part("alerts", "no webhook keeps failing");
        } else if (state_.alerts) {
            report_.add({"alerts", Verdict::skip, "no central sends alerts"});
        } else {
            report_.add({"alerts", Verdict::unknown, "this needs the revision t0018_fleet"});
        }
    }

    void check_backups() {
        auto problems = take_part("safety", "backup");
        std::ranges::copy(take_stored(health::backup_job_check), std::back_inserter(problems));
        report_.add_problems(
            "backup", problems, "the newest verified one is from " + state_.backup.iso_utc()
        );
        problems = take_part("safety");
        const health::OffsiteCopy& copy = state_.offsite;
        if (!problems.empty() || copy.newest.known()) {
            report_.add_problems(
                "backup_copy", problems, "the newest copied backup is from " + copy.newest.iso_utc()
            );
        } else {
            const char* why = copy.is_recorded ? "the first copy isn't due yet"
                                               : "this needs the revision t0019_server";
            report_.add({"backup_copy", Verdict::unknown, why});
        }
    }

    void check_nightly(const std::string& id, bool is_shown) {
        const auto problems = take_stored(id);
        const auto results = state_.checks.value_or(std::vector<health::CheckResult>());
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
        report_.add_problems("fleet", problems_, "no device or pour needs attention");
    }

  private:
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
        return problem.kind == "server_check" &&
               std::ranges::none_of(*state_.checks, [&problem](const health::CheckResult& result) {
                   return result.check.code == problem.code &&
                          !health::is_on_this_host(result.source);
               });
    }

    const health::State& state_;
    Report& report_;
    std::vector<health::Problem> problems_;
};

void check_revisions(const Scope& scope, pg::Session& session, Report& report) {
    try {
        report.add({"revisions", Verdict::ok, scope.check_revisions(session)});
    } catch (const Error& error) {
        report.add_error("revisions", error);
    }
}

DatabaseFacts check_state(const Scope& scope, const pg::DatabaseUrl& url, Report& report) {
    pg::Session session = health::connect_for_checks(url.url, doctor_application);
    DatabaseFacts facts;
    health::IdleTapFinder idle_taps;
    facts.state = health::read_state(session, idle_taps);
    facts.state.policy = scope.policy;
    report.ignore(health::accepted_names(facts.state));
    facts.clock_offset_ms = health::measure_clock_offset_ms(session);
    facts.data_directory = session.run(data_directory_sql)[0].text(0);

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
    check_revisions(scope, session, report);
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

/// Asks each host by itself, because libpq passes over a dead one and a second primary in silence.
void check_hosts(const pg::DatabaseUrl& url, Report& report) {
    const std::string id = "database_hosts";
    if (url.hosts.size() < 2) {
        report.add({id, Verdict::skip, "the URL names one host"});
        return;
    }
    std::vector<std::string> roles;
    std::set<std::string> primaries;  // by their start, since two addresses may lead to one server
    for (const auto& [host, port] : url.hosts) {
        const std::string name = port.empty() ? host : fmt::format("{}:{}", host, port);
        try {
            pg::Session session =
                health::connect_for_checks(pg::with_host(url.url, host, port), doctor_application);
            const pg::Result primary =
                session.run("SELECT pg_postmaster_start_time() WHERE NOT pg_is_in_recovery()");
            roles.push_back(name + (primary.empty() ? " is a standby" : " is primary"));
            if (!primary.empty()) {
                primaries.emplace(primary[0].text(0));
            }
        } catch (const Error& error) {
            report.add_finding(id, "database_host", fmt::format("{}: {}", name, error.what()));
        }
    }
    if (primaries.size() == 1) {
        report.add({id, Verdict::ok, joined(roles, "; ")});
    } else if (!roles.empty()) {
        const char* code = primaries.empty() ? "database_read_only" : "two_primaries";
        report.add_finding(id, code, joined(roles, "; "));
    }
}

void check_locale(pg::Session& session, Report& report) {
    try {
        const pg::Result found = session.run(locale_state_sql);
        const std::string encoding(found[0].text(0));
        const std::string changed(found[0].text(1));
        if (!changed.empty()) {
            report.add_finding(
                "locale", "collation", "The system has another version of " + changed + "."
            );
        }
        if (encoding != "UTF8") {
            report.add_finding(
                "locale", "encoding", "The database's encoding is " + encoding + "."
            );
        } else if (changed.empty()) {
            report.add({"locale", Verdict::ok, "UTF8, and text sorts as when it was indexed"});
        }
    } catch (const Error& error) {
        report.add_error("locale", error);
    }
}

void check_indexes(pg::Session& session, Report& report) {
    // Reading a smaller table whole costs less than the rest of a pour.
    constexpr std::int64_t large_table_rows = 5'000;
    std::vector<bar::MissingIndex> missing;
    try {
        const pg::Transaction rolled_back(session);
        missing = bar::find_missing_indexes(session, *bar::choose_rules(session).rules);
    } catch (const Error& error) {
        report.add({"indexes", Verdict::unknown, error.what(), error.hint()});
        return;
    }
    std::erase_if(missing, [](const bar::MissingIndex& index) {
        return !index.slows_settling ||
               (!index.is_unchecked && index.table_rows < large_table_rows);
    });
    for (const bar::MissingIndex& index : missing) {
        if (index.is_unchecked) {
            report.add(
                {"indexes",
                 Verdict::unknown,
                 bar::missing_index_text(index),
                 "Run the doctor as the owner of the bar's tables."}
            );
        } else {
            report.add_finding("indexes", "missing_index", bar::missing_index_text(index));
        }
    }
    if (missing.empty()) {
        report.add(
            {"indexes", Verdict::ok, "no large table lacks an index that the settling rules name"}
        );
    }
}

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
