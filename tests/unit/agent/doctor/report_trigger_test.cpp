#include "agent/cli/diagnostics/report_trigger.hpp"

#include <catch2/catch.hpp>

namespace tapline::test {

namespace {

/// Each letter is one minute: '.' is well, 'b' a dead backend, 't' a dead tap and 'B' both. Returns
/// 'N' for news, 'r' for a routine report and '-' for none.
std::string timer_runs(const std::string& minutes, bool central_answers = true) {
    using Decision = cli::ReportTrigger::Decision;
    const auto verdict = [](bool dead) {
        return dead ? doctor::Verdict::fail : doctor::Verdict::ok;
    };
    std::string saved;
    std::string reports;
    for (const char minute : minutes) {
        const doctor::Report serving{
            {"backend", verdict(minute == 'b' || minute == 'B'), ""},
            {"authorisation", verdict(minute == 'a'), ""},
            {"tap_program", verdict(minute == 't' || minute == 'B'), ""}};
        cli::ReportTrigger trigger(saved);
        const auto decision = trigger.decide(serving, std::chrono::minutes(reports.size()));
        if (decision != Decision::skip && central_answers) {
            trigger.note_stored();
        }
        saved = trigger.save();
        const char sent = decision == Decision::news ? 'N' : 'r';
        reports += decision == Decision::skip ? '-' : sent;
    }
    return reports;
}

}  // namespace

TEST_CASE("A healthy tap reports after its boot and then every ten minutes", "[report]") {
    CHECK(timer_runs("............") == "N---------r-");
}

TEST_CASE("A fault is reported at its second run, and its end at once", "[report]") {
    CHECK(timer_runs(".bbb..") == "N-N-N-");
    CHECK(timer_runs("tt") == "-N");
}

TEST_CASE("A run of failed authorisations is reported at once", "[report]") {
    CHECK(timer_runs(".aa.") == "NN-N");
}

TEST_CASE("No report catches a restart of the tap's program", "[report]") {
    CHECK(timer_runs("t.t.") == "-N--");
    CHECK(timer_runs("..........t.") == "N----------r");
    CHECK(timer_runs("bbBb") == "-N--");
}

TEST_CASE("Alternating faults don't put the report off for ever", "[report]") {
    CHECK(timer_runs(".btb") == "N--N");
}

TEST_CASE("News that central didn't store is tried five times, and then routinely", "[report]") {
    CHECK(timer_runs("bbbbbbbbbbbbbbbb", false) == "-NNNNN---------r");
}

}  // namespace tapline::test
