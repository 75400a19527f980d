#include "central/ops/health/problems.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>

#include <fmt/format.h>

#include "central/ingest/hold/owner.hpp"
#include "central/ops/health/assessment.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/kinds.hpp"
#include "central/ops/health/server_problems.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/plurals.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::health {

namespace {

/// A device that has just been admitted may still be waiting for its next attempt or its handover.
constexpr std::int64_t first_hello_grace_s = hour_s / 2;
/// The default of backup.copy_timeout_s.
constexpr std::int64_t copy_grace_s = 4 * hour_s;
constexpr std::size_t max_problem_text_bytes = 2'000;

const Kind& kind_of(const Problem& problem) {
    const Kind* kind = find_kind(problem.kind);
    TAPLINE_CHECK(kind != nullptr);
    return *kind;
}

std::string catalogue_remedy(const Problem& problem) {
    const ProblemType* type = find_problem_type(code_of(problem));
    const std::string advice(type == nullptr ? "" : type->advice);
    const std::string command = command_of(problem);
    return advice + (advice.empty() || command.empty() ? "" : " ") + command;
}

void add_central_problems(const State& state, std::vector<Problem>& problems) {
    for (const auto& [part, unread] : state.unread) {
        if (unread.code != "unread_busy" || state.table_locks.empty()) {
            problems.push_back({"unread", part, {}, part, unread.error});
            problems.back().code = unread.code;
        }
    }
    if (!state.no_rules.empty()) {
        problems.push_back({"no_rules", "", {}, state.no_rules});
    }
    for (const bar::HistoryLapse& lapse : state.stopped_histories) {
        if (lapse.is_absent) {
            problems.push_back({"no_history", lapse.subject, {}, lapse.table});
            continue;
        }
        problems.push_back({"history_trigger", lapse.subject, {}, lapse.table});
        problems.back().command = "psql \"$DATABASE_URL\" -c " + in_shell_quotes(lapse.repair_sql);
    }
    if (state.hold_since.known()) {
        problems.push_back({"hold", "", state.hold_since, state.hold_reason});
        if (hold::decode_reason(state.hold_reason).owner.change_id) {
            problems.back().code = "change_hold";
        }
    }
}

void add_backup_problems(const State& state, std::vector<Problem>& problems) {
    if (!was_checked(state, "backup")) {
        return;
    }
    if (is_backup_overdue(state)) {
        problems.push_back({"backup", "", state.backup});
    }
    add_backup_faults(state.backups, problems);
    const OffsiteCopy& copy = state.offsite;
    const std::int64_t copied_s = std::max(copy.newest.utc_s, copy.required_since.utc_s);
    const bool overdue = state.now.utc_s - copied_s > state.policy.nightly_limit_s() + copy_grace_s;
    if (!copy.required_since.known() && !state.policy.has_copy_command) {
        // Another tool may make the copies, and record them with `mark-verified --copied`.
        if (overdue || !copy.newest.known()) {
            problems.push_back({"no_copy_command"});
        }
        return;
    }
    // A copy by hand may succeed where the unit's fails.
    const checks::Check* unit = last_run_of_backup_unit(state);
    const bool unit_has_failed = unit != nullptr && unit->code == "backup_copy";
    const std::string error = copy.error.empty() && unit_has_failed ? unit->measured : copy.error;
    if (overdue || !error.empty()) {
        problems.push_back({"backup_copy", "", copy.newest, error.empty() ? "" : " " + error});
    }
}

/// Root may succeed where the unit fails, so only the unit's run proves a remedy.
void advise_backup_unit(std::vector<Problem>& problems) {
    constexpr std::array<std::string_view, 4> codes{
        "backup", "backup_copy", "backup_missing", "backup_incomplete"};
    for (Problem& problem : problems) {
        if (std::ranges::contains(codes, code_of(problem))) {
            problem.command = start_backup_unit;
            problem.advice = problem.advice.empty() ? "" : catalogue_remedy(problem);
        }
    }
}

/// Without its age, a transaction is only suspected once a device's pours have long stopped.
bool blocks_pours(const OpenTransaction& transaction, const State& state) {
    return std::ranges::any_of(state.devices, [&](const Device& device) {
        return device.is_in_service() && device.is_online(state.now) &&
               (device.stuck_since.known() ||
                (transaction.began.known() && device.waiting > 0 && device.unsent > 0));
    });
}

void add_transaction_problems(const State& state, std::vector<Problem>& problems) {
    for (const auto& [pid, tables, owner] : state.table_locks) {
        const std::string key = std::to_string(pid);
        problems.push_back({"table_locked", key, {}, fmt::format("{} ({})", pid, owner), tables});
    }
    for (const OpenTransaction& transaction : state.open_transactions) {
        if (!state.hold_since.known() && blocks_pours(transaction, state) &&
            std::ranges::count(state.table_locks, transaction.pid, &TableLock::pid) == 0) {
            const std::string pid = std::to_string(transaction.pid);
            problems.push_back({"open_transaction", pid, transaction.began, pid, transaction.owner}
            );
        }
    }
}

/// All taps with one backend, or one cause of failing authorisations, make one problem. A device
/// that has gone silent can't take its finding back, so a later report from its bar does that for
/// the backend, which they share.
void add_shared_problems(
    const State& state, const std::string& kind, std::vector<Problem>& problems
) {
    std::map<std::string, std::int64_t> last_report_s;
    for (const Device& device : state.devices) {
        if (device.is_in_service()) {
            last_report_s[device.bar] = std::max(last_report_s[device.bar], device.examined.utc_s);
        }
    }
    std::map<std::string, std::pair<Problem, std::vector<std::string>>> by_cause;
    for (const Device& device : state.devices) {
        const auto finding = std::ranges::find(device.findings, kind, &DeviceFinding::check);
        if (!device.is_in_service() || finding == device.findings.end() ||
            (kind == "backend" && !device.is_online(state.now) &&
             device.examined.utc_s < last_report_s[device.bar])) {
            continue;
        }
        const std::string& cause = kind == "backend" ? finding->subject : finding->text;
        auto& [problem, names] = by_cause[cause];
        if (names.empty()) {
            problem = {kind, cause, finding->since, cause, "", device.bar};
            problem.advice = finding->advice;
        }
        problem.bar = problem.bar == device.bar ? device.bar : "";
        problem.since = finding->since.utc_s < problem.since.utc_s ? finding->since : problem.since;
        names.push_back(device.name);
    }
    for (auto& [cause, found] : by_cause) {
        found.first.detail = first_few(found.second, 5);
        problems.push_back(found.first);
    }
}

void add_pour_problems(const State& state, std::vector<Problem>& problems) {
    for (const auto& [id, from, until] : state.gaps) {
        problems.push_back(
            {"gap", std::to_string(id), from, from.local(), next_minute(until).local()}
        );
        problems.back().advice = state.only_records ? recording_gap_advice : "";
    }
    if (!state.failed_decision.empty() && state.gaps.empty()) {
        problems.push_back({"lost_decision", "", {}, state.failed_decision});
    }
    for (const auto& [device, journal_id] : state.journals_in_gap) {
        problems.push_back({"card_in_gap", journal_id, {}, device});
        problems.back().command = compat::retire_journal_command(device, journal_id);
    }
    for (const auto& [from, length_s, pours, differing] : state.outages) {
        problems.push_back(
            {"outage",
             std::to_string(from.utc_s),
             from,
             std::to_string(pours),
             std::to_string(differing)}
        );
        problems.back().margin = std::max<std::int64_t>(length_s, 60);
    }
    for (const auto& [name, count, since] : state.flags) {
        problems.push_back({"flagged", name, since, std::to_string(count), name});
    }
    for (const QuarantineKind& kind : state.quarantine) {
        problems.push_back(
            {"quarantine", kind.code, kind.since, std::to_string(kind.pours), kind.code}
        );
    }
}

void describe_replaced_journal(const ReplacedJournal& journal, Problem& problem) {
    problem.key = journal.id;
    problem.command = compat::retire_journal_command(problem.device, journal.id);
}

/// Only the first reason why its pours don't arrive, since the others follow from it.
void add_delivery_problem(const Device& device, When now, bool held, const auto& add) {
    if (device.pending_since.known()) {
        // Approval is a routine step, unless pours are known to wait for it.
        add("pending", device.pending_since).severity =
            device.unsent > 0 ? ProblemSeverity::critical : ProblemSeverity::warning;
    } else if (!device.fork.empty()) {
        add("fork", device.fork_since);
    } else if (!device.heard.known()) {
        const std::int64_t admitted_s = device.status_changed.utc_s;
        const bool is_due =
            now.utc_s - admitted_s > first_hello_grace_s &&
            !(device.closed_since.known() && admitted_s > device.closed_since.utc_s);
        if (device.status == "enrolled" && is_due) {
            add("unheard");
        }
    } else if (!device.is_online(now)) {
        if (!device.is_off_until_opening(now)) {
            add("silent", device.heard);
        }
    } else if (device.stuck_since.known() && !held) {
        add("stuck", device.stuck_since, std::to_string(device.waiting));
    }
}

void describe_finding(const DeviceFinding& finding, Problem& problem) {
    problem.key += fmt::format(" {} {}", finding.check, finding.subject);
    problem.code = finding.check;
    if (finding.check != "status") {
        problem.detail = finding.check + ": ";
    }
    if (!finding.subject.empty()) {
        problem.detail += finding.subject + ": ";
    }
    problem.detail += finding.text;
    problem.advice = finding.advice;
    problem.severity = parse_severity(finding.severity);
}

}  // namespace

std::string free_space_level(std::int64_t free_bytes) {
    const std::int64_t mib = free_bytes >> 20;
    return mib < 16 ? "alarm" : mib < 64 ? "scarce" : mib < 256 ? "low" : "ample";
}

std::string clock_error_text(std::int64_t offset_s) {
    const std::int64_t minutes = (std::abs(offset_s) + 30) / 60;
    const std::int64_t hours = (minutes + 30) / 60;
    return hours >= 48      ? counted((hours + 12) / 24, "day")
           : minutes >= 120 ? counted(hours, "hour")
                            : counted(minutes, "minute");
}

std::vector<Problem> problems_of(const Device& device, When now, bool held) {
    std::vector<Problem> problems;
    if (!device.is_in_service()) {
        return problems;
    }
    const auto add = [&](const char* kind, When since = {}, const std::string& detail = ""
                     ) -> Problem& {
        problems.push_back({kind, device.name, since, device.name, detail, device.bar, device.name}
        );
        return problems.back();
    };
    add_delivery_problem(device, now, held, add);
    for (const ReplacedJournal& journal : device.replaced_journals) {
        describe_replaced_journal(
            journal, add("replaced_card", journal.reported, std::to_string(journal.waiting))
        );
    }
    for (const DeviceFinding& finding : device.findings) {
        describe_finding(finding, add("finding", finding.since));
    }
    if (device.findings_overdue) {
        add("report_overdue", device.examined);
    }
    if (device.idle_since.known()) {
        add("idle", device.idle_since);
    }
    if (!device.shares_tap_with.empty()) {
        add("shared_tap", {}, device.shares_tap_with);
    }
    if (device.shares_identity) {
        add("shared_identity");
    }
    if (const auto level = free_space_level(device.free_bytes.value_or(INT64_MAX));
        level != "ample") {
        Problem& room = add("room", {}, std::to_string(*device.free_bytes >> 20));
        room.margin = *device.free_bytes;
        room.severity = level == "alarm" ? ProblemSeverity::critical : ProblemSeverity::warning;
    }
    if (const When ends = device.certificate_ends; ends.known()) {
        add("certificate", {}, ends.day()).margin = ends.utc_s;
    }
    if (const std::int64_t offset_s = device.clock_offset_s;
        offset_s != 0 && !device.clock_accepted) {
        add("clock", {}, clock_error_text(offset_s)).margin = -std::abs(offset_s);
    }
    if (device.lacks_root) {
        add("old_root");
    } else if (device.has_old_issuer) {
        add("old_issuer");
    }
    if (device.lacks_address) {
        add("old_address");
    }
    return problems;
}

std::optional<Problem> rollout_problem(const std::optional<RolloutStatus>& status) {
    if (!status || !status->overview.pause) {
        return std::nullopt;
    }
    const rollout::Pause& pause = *status->overview.pause;
    const std::string& device = pause.failed_device;
    if (pause.is_outdated_rollback()) {
        return Problem{"rollback_outdated", "", status->paused_since};
    }
    if (device.empty()) {
        return Problem{"rollout_paused", "", status->paused_since, pause.by, pause.reason};
    }
    Problem failed{"rollout_failed", device, status->paused_since, device, pause.reason};
    failed.device = device;
    // `rollout rollback` goes one revision below the newest target, which helps only if that
    // failed.
    const rollout::Rollout& newest = status->overview.plan.rollouts.front();
    failed.can_roll_back = newest.pause && !newest.is_rollback;
    return failed;
}

void add_stuck_devices(const rollout::Overview& overview, std::vector<Problem>& problems) {
    for (const auto& [journal, reason] : overview.journals) {
        const rollout::Attempt& attempt = journal.attempt;
        if (reason == rollout::Reason::waiting && attempt.code == "column_in_use" &&
            !attempt.is_downgrade &&
            overview.plan.ordinal_of(attempt.target) >
                overview.plan.ordinal_of(journal.head).value_or(0) + 1) {
            Problem& stuck = problems.emplace_back(Problem{
                "rollout_stuck",
                journal.journal_id,
                {},
                journal.device,
                attempt.message,
                journal.bar});
            stuck.device = journal.device;
        }
        // A bar that migrates all its journals by hand has no rollout to miss.
        if (reason == rollout::Reason::other_chain && journal.online &&
            !overview.plan.rollouts.empty()) {
            problems.push_back(
                {"other_revisions",
                 journal.journal_id,
                 {},
                 journal.device,
                 journal.head,
                 journal.bar,
                 journal.device}
            );
        }
    }
}

/// One deployment ends all these problems, whose own advice would lead away from it.
void explain_by_lost_revisions(const std::set<std::string>& lost, std::vector<Problem>& problems) {
    std::erase_if(problems, [&lost](const Problem& problem) {
        return problem.kind == "value_without_rule" ||
               (problem.kind == "other_revisions" && lost.contains(problem.detail));
    });
    problems.push_back({"lost_deployment", "", {}, joined(lost)});
}

Problem schema_problem(const Error& obstacle) {
    return {
        .kind = "server_check",
        .key = obstacle.code(),
        .subject = "revisions",
        .detail = fmt::format(
            "Central of this release settles nothing, because {}. Unless an earlier release still "
            "serves, "
            "the taps keep their pours.",
            obstacle.what()
        ),
        .advice = "To end that, " + obstacle.hint() + ".",
        .code = obstacle.code(),
        .severity = ProblemSeverity::critical};
}

Problem value_problem(const pours::ValueProblem& found, When now) {
    Problem problem{
        found.is_misfit ? "value_misfit" : "value_without_rule",
        found.name,
        {found.first_s, now.offset_s},
        found.name};
    if (found.is_misfit) {
        problem.detail = counted(found.pours, "pour") +
                         (found.example.empty() ? "" : ", such as " + found.example);
        // A day without another one shows that the tap's program was corrected.
        problem.severity =
            now.utc_s - found.last_s < day_s ? ProblemSeverity::warning : ProblemSeverity::notice;
    }
    return problem;
}

bool is_backup_overdue(const State& state) {
    return state.now.utc_s - state.backup.utc_s > state.policy.nightly_limit_s();
}

void add_backup_faults(const std::vector<VerifiedBackup>& backups, std::vector<Problem>& problems) {
    for (const VerifiedBackup& backup : backups) {
        // Older backups go missing when they expire, and a damaged one may be on a replaced disk.
        const VerifiedBackup& newest = backups.front();
        const bool is_in_use = backup.host == newest.host && backup.directory == newest.directory;
        if ((backup.fault == damaged_backup && is_in_use) ||
            (backup.fault == missing_backup && backup == newest)) {
            problems.push_back(
                {"backup_" + backup.fault,
                 backup.id,
                 {},
                 backup.id,
                 backup.host + ":" + backup.directory}
            );
        }
    }
}

bool is_settling_blocked(const State& state) {
    return state.hold_since.known() || !state.table_locks.empty() ||
           std::ranges::any_of(state.open_transactions, [&state](const OpenTransaction& one) {
               return blocks_pours(one, state);
           });
}

bool stops_opening(const Problem& problem) {
    return severity_of(problem) == ProblemSeverity::critical &&
           std::ranges::contains(opening_kinds, problem.kind) && code_of(problem) != "quarantined";
}

std::vector<Problem> find_problems(const State& state) {
    std::vector<Problem> problems;
    add_central_problems(state, problems);
    add_backup_problems(state, problems);
    add_server_problems(state, problems);
    add_stored_problems(state, problems);
    if (has_backup_unit(state)) {
        advise_backup_unit(problems);
    }
    add_transaction_problems(state, problems);
    add_shared_problems(state, "backend", problems);
    add_shared_problems(state, "authorisation", problems);
    const bool is_blocked = is_settling_blocked(state);
    for (const Device& device : state.devices) {
        for (Problem& problem : problems_of(device, state.now, is_blocked)) {
            if (problem.code != "backend" && problem.code != "authorisation") {
                problems.push_back(std::move(problem));
            }
        }
    }
    if (const auto stopped = rollout_problem(state.rollout)) {
        problems.push_back(*stopped);
    }
    if (state.rollout) {
        add_stuck_devices(state.rollout->overview, problems);
    }
    add_pour_problems(state, problems);
    for (const pours::ValueProblem& found : state.value_problems) {
        problems.push_back(value_problem(found, state.now));
    }
    if (state.rollout && !state.rollout->lost_revisions.empty()) {
        explain_by_lost_revisions(state.rollout->lost_revisions, problems);
    }
    return problems;
}

bool was_checked(const State& state, std::string_view kind) {
    const Kind* found = find_kind(kind);
    return found != nullptr && !state.unread.contains(std::string(found->part)) &&
           !(std::ranges::contains(device_kinds, kind) && state.unread.contains("devices"));
}

std::string_view code_of(const Problem& problem) {
    return problem.code.empty() ? kind_of(problem).code : std::string_view(problem.code);
}

ProblemSeverity severity_of(const Problem& problem) {
    return problem.severity.value_or(problem_severity(code_of(problem)));
}

std::string summary_of(const Problem& problem) {
    const std::string text = fmt::format(
        fmt::runtime(choose_plurals(kind_of(problem).summary, {&problem.subject, 1})),
        problem.subject,
        problem.detail,
        clock_error_text(problem.margin)
    );
    return printable_message(text, max_problem_text_bytes);
}

std::string command_of(const Problem& problem) {
    return problem.command.empty() ? problem_command(code_of(problem), problem.key)
                                   : problem.command;
}

bool has_own_remedy(const Problem& problem) {
    return problem.kind == "finding" || problem.kind == "server_check" ||
           problem.kind == "authorisation";
}

std::string remedy_of(const Problem& problem) {
    std::string text = problem.advice;
    if (problem.kind == "gap" && !text.empty()) {
        text += " Then run on the server: " + command_of(problem);
    } else if (!has_own_remedy(problem)) {
        text = catalogue_remedy(problem);
    }
    return printable_message(text, max_problem_text_bytes);
}

}  // namespace tapline::health
