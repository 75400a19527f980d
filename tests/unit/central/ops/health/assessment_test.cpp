#include "central/ops/health/assessment.hpp"

#include <catch2/catch.hpp>

#include "central/ops/health/server_problems.hpp"
#include "common/strings.hpp"

namespace tapline::health {

namespace {

/// A bar in which every check has a fresh, good result.
struct ProvenBar {
    ProvenBar() {
        state.now = state.backup = state.offsite.newest = {1'795'176'000};
        Central central;
        central.name = "server:8443";
        central.seen = state.now;
        central.report_s = 10;
        state.centrals.assign(1, central);
        store("", "drift");
        store("", "balances");
        store(central.name, "backup_files");
        for (const char* name : {"tap-1", "tap-2"}) {
            Device& device = state.devices.emplace_back();
            device.name = name;
            device.status = "enrolled";
            device.heard = device.examined = state.now;
            device.has_fresh_findings = true;
        }
    }

    void store(const std::string& source, const std::string& id) {
        state.checks.push_back({source, {id, checks::Verdict::ok, ""}, {}, state.now, state.now});
    }

    [[nodiscard]] When ago(std::int64_t seconds) const { return {state.now.utc_s - seconds}; }

    /// The codes of the open problems, and behind a bar the checks without a result.
    [[nodiscard]] std::string verdict() const {
        auto problems = find_problems(state);
        remove_accepted(accepted_names(state), problems);
        std::vector<std::string> codes;
        codes.reserve(problems.size());
        for (const Problem& problem : problems) {
            codes.emplace_back(code_of(problem));
        }
        return joined(codes, " ") + "|" + joined(find_unchecked(state), " ");
    }

    State state;
};

TEST_CASE_METHOD(
    ProvenBar, "A check without a result is counted, and an overdue one is a problem"
) {
    CHECK(verdict() == "|");
    SECTION("it has never run") {
        state.checks.erase(state.checks.begin());
        CHECK(verdict() == "|drift");
    }
    SECTION("its host may not look") {
        state.checks.back().check.verdict = checks::Verdict::unknown;
        CHECK(verdict() == "|backup_files");
    }
    SECTION("a central has stored none") {
        state.checks.pop_back();
        CHECK(verdict() == "|centrals");
    }
    SECTION("they are overdue") {
        ++state.now.utc_s;
        CHECK(verdict() == "stale_nightly stale_nightly stale_check|backup_files balances drift");
        state.backup = {};
        CHECK(verdict() == "backup stale_check|backup_files balances drift");
    }
    SECTION("a device has sent no findings") {
        state.devices[0].has_fresh_findings = false;
        CHECK(verdict() == "|device_reports");
        state.devices[0].findings_overdue = true;
        CHECK(verdict() == "report_overdue|device_reports");
    }
}

TEST_CASE_METHOD(ProvenBar, "A stored problem outlasts its result's lifetime") {
    state.checks.front().check = {"drift", checks::Verdict::warn, "a column", "look", "", "drift"};
    state.checks.front().expires = ago(day_s);
    CHECK(verdict() == "drift|drift");
    CHECK(remedy_of(find_problems(state).at(0)) == "look");
}

TEST_CASE_METHOD(ProvenBar, "A killed central is missed after three of its own periods") {
    state.centrals.front().seen = ago(30);
    CHECK_FALSE(no_central_problem(state));
    state.centrals.front().seen = ago(31);
    CHECK(no_central_problem(state));
}

TEST_CASE_METHOD(
    ProvenBar, "A warning can be accepted here or by a central, but not at its worst"
) {
    state.offsite.newest = {};
    state.devices[0].free_bytes = 100 << 20;
    CHECK(verdict() == "no_copy_command disk_space|");
    state.policy.accepted = {"room"};
    state.centrals.front().accepted_problems = "idle,no_copy_command";
    CHECK(verdict() == "|");
    CHECK(DeviceRules(state).open_problems_of(state.devices[0]).empty());
    state.devices[0].free_bytes = 0;
    CHECK(verdict() == "disk_space|");
}

TEST_CASE_METHOD(ProvenBar, "A device may be off only if it lasted until closing and is empty") {
    Device& device = state.devices[0];
    device.has_fresh_findings = false;
    device.closed_since = ago(hour_s);
    device.heard = ago(hour_s + 180);
    CHECK(verdict() == "|");
    SECTION("it died earlier") {
        --device.heard.utc_s;
    }
    SECTION("it has pours") {
        device.unsent = 1;
    }
    SECTION("the bar has opened") {
        device.closed_since = {};
    }
    CHECK(verdict() == "silent|device_reports");
}

TEST_CASE_METHOD(ProvenBar, "A new device has half an hour of an open bar for its first hello") {
    Device& device = state.devices[0];
    device.heard = {};
    device.status_changed = ago(1'800);
    CHECK(verdict() == "|");
    device.status_changed = ago(1'801);
    CHECK(verdict() == "unheard|");
    device.closed_since = ago(hour_s);
    CHECK(verdict() == "|");
}

TEST_CASE_METHOD(ProvenBar, "A dead backend is one problem, which a dead device can't prolong") {
    for (Device& device : state.devices) {
        device.findings = {{"backend", "http://till", "refused", "", "critical", state.now}};
    }
    CHECK(verdict() == "backend|");
    CHECK_THAT(summary_of(find_problems(state).at(0)), Catch::Contains("tap-1, tap-2"));
    state.devices[0].heard = state.devices[0].examined = ago(hour_s);
    state.devices[1].findings.clear();
    CHECK(verdict() == "silent|");
}

TEST_CASE_METHOD(ProvenBar, "Each cause of failing authorisations is one problem") {
    for (Device& device : state.devices) {
        device.findings = {{"authorisation", "", "401", "Mend the token.", "critical", state.now}};
    }
    CHECK(verdict() == "authorisation|");
    CHECK(summary_of(find_problems(state).at(0)) == "At tap-1, tap-2, 401.");
    CHECK(remedy_of(find_problems(state).at(0)) == "Mend the token.");
    state.devices[1].findings[0].text = "500";
    CHECK(find_problems(state).size() == 2);
    // A neighbour's report says nothing about the token of a device that is off.
    state.devices[1].findings.clear();
    state.devices[0].heard.utc_s -= 3'600;
    state.devices[0].examined.utc_s = state.devices[1].examined.utc_s - 3'600;
    REQUIRE_FALSE(state.devices[0].is_online(state.now));
    CHECK_THAT(verdict(), Catch::Contains("authorisation"));
}

TEST_CASE_METHOD(ProvenBar, "A named lock explains the parts that couldn't be read for it") {
    state.unread["kegs"] = {"lock timeout", "unread_busy"};
    CHECK(code_of(find_problems(state).at(0)) == "unread_busy");
    state.table_locks = {{4711, "kegs", "user bar"}};
    CHECK(verdict() == "table_locked|");
    CHECK(stops_opening(find_problems(state).at(0)));
}

TEST_CASE_METHOD(ProvenBar, "An open transaction is blamed only while pours wait") {
    state.open_transactions = {{4711, "user bar", {}}};
    Device& device = state.devices[0];
    device.waiting = device.unsent = 1;
    CHECK(verdict() == "|");
    SECTION("its age is known") {
        state.open_transactions[0].began = ago(120);
    }
    SECTION("the device is stuck") {
        device.stuck_since = ago(601);
    }
    CHECK(verdict() == "open_transaction|");
    CHECK_THAT(remedy_of(find_problems(state).at(0)), Catch::EndsWith("backend(4711);"));
}

TEST_CASE_METHOD(ProvenBar, "An expired backup is no problem, unless it was the newest") {
    state.backups = {{"new", "server", "/b"}, {"old", "server", "/b", missing_backup}};
    CHECK(verdict() == "|");
    state.backups[0].fault = missing_backup;
    state.backups[1].fault = damaged_backup;
    CHECK(verdict() == "backup_missing backup_damaged|");
    state.backups.insert(state.backups.begin(), {"newer", "server", "/new-disk"});
    CHECK(verdict() == "|");
}

}  // namespace

}  // namespace tapline::health
