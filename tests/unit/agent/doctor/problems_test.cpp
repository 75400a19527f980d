#include "agent/doctor/problems.hpp"

#include <catch2/catch.hpp>

#include "agent/doctor/agent_problems.hpp"
#include "agent/doctor/journal_mode.hpp"
#include "common/problem_catalog.hpp"

namespace tapline::test {

TEST_CASE("Each code is in the catalogue once") {
    for (const auto& type : problem_types()) {
        INFO(std::string(type.code));
        CHECK(find_problem_type(type.code) == &type);
    }
}

TEST_CASE("A remedy quotes its subject, and an unknown code is a warning without a remedy") {
    CHECK(problem_command("pending", "a; {}") == "tapline-central devices approve 'a; {}'");
    CHECK(problem_remedy("from_a_newer_agent").empty());
    CHECK(problem_severity("from_a_newer_agent") == ProblemSeverity::warning);
}

TEST_CASE("Each state that stops sending is critical and has a remedy") {
    for (int state = 0; state <= static_cast<int>(sync::SyncState::waiting); ++state) {
        sync::SyncStatus status;
        status.state = static_cast<sync::SyncState>(state);
        if (sync::exit_code_of(status.state) != 0) {
            const auto check = doctor::check_sync_state(status).value();
            CHECK(doctor::severity_of(check) == ProblemSeverity::critical);
            CHECK_FALSE(check.what_to_do.empty());
        }
    }
}

TEST_CASE("Quarantine is critical only on central's current word") {
    sync::SyncStatus status;
    const auto severity = [&] { return doctor::severity_of(doctor::check_quarantine(status, 3)); };
    CHECK(severity() == ProblemSeverity::warning);
    status.newest_quarantined = "unknown_card";  // An older central reports nothing else.
    CHECK(severity() == ProblemSeverity::critical);
    status.state = sync::SyncState::away;
    CHECK(severity() == ProblemSeverity::warning);
    status.quarantine_waiting = 0;
    CHECK(doctor::check_quarantine(status, 3).verdict == doctor::Verdict::ok);
}

TEST_CASE("The doctor fails a problem exactly if status finds it critical") {
    using doctor::Verdict;
    for (const auto& type : problem_types()) {
        for (const auto verdict : {Verdict::warn, Verdict::fail}) {
            INFO(std::string(type.code));
            const doctor::Report checks{
                {"tap_can_pour", Verdict::ok, "", "", "a.db"},
                {"agent_state", Verdict::ok, "", "", "a.db"},
                {std::string(type.code), verdict, "text", "remedy", "a.db"}};
            const auto rows = doctor::doctor_rows(checks, {"tap_can_pour", "agent_state"});
            const bool critical = doctor::status_exit_code(doctor::problems_of(checks)) != 0;
            CHECK(rows.size() == 2);
            CHECK(checks::exit_code_of(rows) == (critical ? 5 : 1));
        }
    }
}

TEST_CASE("A warning with the same remedy doesn't hide a critical problem") {
    const doctor::Check warning{"endpoint", doctor::Verdict::warn, "", "hand it over", "a.db"};
    const doctor::Check critical{
        "second_sender", doctor::Verdict::fail, "", "hand it over", "a.db"};
    CHECK(doctor::status_exit_code(doctor::problems_of({warning, critical})) == 5);
    CHECK(doctor::problems_of({critical, warning}).size() == 1);
}

TEST_CASE("Settings that the running agent refused fail their check") {
    service::AgentStatus agent;
    CHECK(doctor::check_settings({}, {agent}).verdict == doctor::Verdict::ok);
    agent.refused_settings = "the journal belongs to another user";
    CHECK(doctor::check_settings({}, {agent}).verdict == doctor::Verdict::fail);
}

TEST_CASE("A journal mode other than WAL is found in a source that inserts pours") {
    const auto line_of = [](const std::string& line) {
        return doctor::find_journal_mode_line("SQL = 'INSERT INTO pours'\r\n" + line).value_or(0);
    };
    CHECK(line_of("db.execute('PRAGMA journal_mode=DELETE')") == 2);
    CHECK(line_of("db.execute(\"pragma main.journal_mode = 'off';\")") == 2);
    CHECK(line_of("db.execute('PRAGMA journal_mode(Truncate)')") == 2);
    CHECK(line_of("db.execute('PRAGMA journal_mode=WAL')") == 0);
    CHECK(line_of("db.execute('PRAGMA journal_mode')") == 0);
    CHECK(line_of("# db.execute('PRAGMA journal_mode=DELETE')") == 0);
    CHECK_FALSE(doctor::find_journal_mode_line("cache.execute('PRAGMA journal_mode=OFF')"));
}

}  // namespace tapline::test
