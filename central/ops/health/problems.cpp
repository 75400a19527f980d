#include "central/ops/health/problems.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>

#include <fmt/format.h>

#include "central/ingest/hold/owner.hpp"
#include "central/ops/health/kinds.hpp"
#include "central/ops/health/server_problems.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::health {

namespace {

/// A daily backup is a day old, and a little more, just before the next one is verified.
constexpr std::int64_t backup_grace_s = 2 * hour_s;
/// The default of backup.copy_timeout_s.
constexpr std::int64_t copy_grace_s = 4 * hour_s;
constexpr std::size_t max_problem_text_bytes = 2'000;

const Kind& kind_of(const Problem& problem) {
    const Kind* kind = find_kind(problem.kind);
    TAPLINE_CHECK(kind != nullptr);
    return *kind;
}

void add_central_problems(const State& state, std::vector<Problem>& problems) {
    for (const auto& [part, error] : state.unread) {
        problems.push_back({"unread", part, {}, part, error});
    }
    if (!state.no_rules.empty()) {
        problems.push_back({"no_rules", "", {}, state.no_rules});
    }
    if (state.hold_since.known()) {
        problems.push_back({"hold", "", state.hold_since, state.hold_reason});
        if (hold::decode_reason(state.hold_reason).owner.change_id) {
            problems.back().code = "change_hold";
        }
    }
}

void add_backup_problems(
    const State& state, std::int64_t backup_age_h, std::vector<Problem>& problems
) {
    if (!was_checked(state, "backup")) {
        return;
    }
    const std::int64_t oldest_s = state.now.utc_s - backup_age_h * hour_s - backup_grace_s;
    if (state.backup.utc_s < oldest_s) {
        problems.push_back({"backup", "", state.backup});
    }
    const OffsiteCopy& copy = state.offsite;
    const std::int64_t copied_s = std::max(copy.newest.utc_s, copy.required_since.utc_s);
    const bool overdue = copy.is_recorded && copied_s < oldest_s - copy_grace_s;
    if (copy.required_since.known() && (overdue || !copy.error.empty())) {
        problems.push_back(
            {"backup_copy", "", copy.newest, copy.error.empty() ? "" : " " + copy.error}
        );
    }
}

void add_pour_problems(const State& state, std::vector<Problem>& problems) {
    for (const auto& [id, from, until] : state.gaps) {
        problems.push_back(
            {"gap", std::to_string(id), from, from.local(), next_minute(until).local()}
        );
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
    // A device that central turns away looks silent or stuck, too; only the cause is named.
    if (device.pending_since.known()) {
        // Approval is a routine step, unless pours are known to wait for it.
        add("pending", device.pending_since).severity =
            device.unsent > 0 ? ProblemSeverity::critical : ProblemSeverity::warning;
    } else if (!device.fork.empty()) {
        add("fork", device.fork_since);
    } else if (!device.heard.known() && device.status == "enrolled") {
        add("unheard");
    } else if (device.heard.known() && !device.is_online(now)) {
        add("silent", device.heard);
    } else if (device.stuck_since.known() && !held) {
        add("stuck", device.stuck_since, std::to_string(device.waiting));
    }
    for (const DeviceFinding& finding : device.findings) {
        describe_finding(finding, add("finding", finding.since));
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
    if (const auto level = free_space_level(device.free_bytes);
        device.free_bytes > 0 && level != "ample") {
        Problem& room = add("room", {}, std::to_string(device.free_bytes >> 20));
        room.margin = device.free_bytes;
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

std::vector<Problem> find_problems(const State& state, std::int64_t backup_age_h) {
    std::vector<Problem> problems;
    add_central_problems(state, problems);
    add_backup_problems(state, backup_age_h, problems);
    add_server_problems(state, problems);
    for (const Device& device : state.devices) {
        std::ranges::move(
            problems_of(device, state.now, state.hold_since.known()), std::back_inserter(problems)
        );
    }
    if (const auto stopped = rollout_problem(state.rollout)) {
        problems.push_back(*stopped);
    }
    add_pour_problems(state, problems);
    return problems;
}

bool was_checked(const State& state, std::string_view kind) {
    const Kind* found = find_kind(kind);
    return found != nullptr && !state.unread.contains(std::string(found->part)) &&
           !(has_item(device_kinds, kind) && state.unread.contains("devices"));
}

std::string_view code_of(const Problem& problem) {
    return problem.code.empty() ? kind_of(problem).code : std::string_view(problem.code);
}

ProblemSeverity severity_of(const Problem& problem) {
    return problem.severity.value_or(problem_severity(code_of(problem)));
}

std::string summary_of(const Problem& problem) {
    const std::string text = fmt::format(
        fmt::runtime(kind_of(problem).summary),
        problem.subject,
        problem.detail,
        clock_error_text(problem.margin)
    );
    return printable_message(text, max_problem_text_bytes);
}

std::string remedy_of(const Problem& problem) {
    const std::string text =
        problem.kind == "finding" ? problem.advice : problem_remedy(code_of(problem), problem.key);
    return printable_message(text, max_problem_text_bytes);
}

}  // namespace tapline::health
