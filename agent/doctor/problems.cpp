#include "agent/doctor/problems.hpp"

#include <algorithm>
#include <array>
#include <tuple>

namespace tapline::doctor {

namespace {

/// These come last and in this order, because another problem usually causes them or matters more.
constexpr std::array<std::string_view, 5> symptom_codes{
    "agent_state", "central_reachable", "pending", "status", "quarantined"};
/// Two describe SQLite, one awaits the next pour, and the agent checks a large journal itself.
constexpr std::array<std::string_view, 4> normally_unknown{
    "sqlite_version", "writer_synchronous", "second_sender", "journal_integrity"};

std::tuple<bool, int, std::ptrdiff_t> problem_rank(const Check& problem) {
    // A container loses its pours when it is restarted, so they are saved before any other repair.
    const bool can_wait = problem.id != "journal_mounted_alone";
    const auto* symptom = std::ranges::find(symptom_codes, problem.id);
    return {
        can_wait,
        -static_cast<int>(severity_of(problem)),
        symptom == symptom_codes.end() ? -1 : symptom - symptom_codes.begin()};
}

bool is_listed(const Report& problems, const Check& check) {
    return std::ranges::any_of(problems, [&](const Check& listed) {
        return listed.what_to_do == check.what_to_do && severity_of(listed) >= severity_of(check) &&
               (check.subject.empty() || listed.subject == check.subject) &&
               check.code != check_failed_code;
    });
}

std::string doctor_id(const Check& check, const std::vector<std::string_view>& ids) {
    if (std::ranges::contains(ids, check.id)) {
        return check.id;
    }
    return check.id == "journal_mode" || check.id == "pour_trigger" ? "tap_can_pour"
                                                                    : "agent_state";
}

}  // namespace

Report problems_of(const Report& checks) {
    Report problems;
    for (const Check& check : checks) {
        if (check.verdict >= Verdict::warn && !is_listed(problems, check)) {
            problems.push_back(check);
        }
    }
    std::ranges::stable_sort(problems, {}, problem_rank);
    return problems;
}

Report unchecked_of(const Report& checks) {
    Report unchecked = checks;
    std::erase_if(unchecked, [](const Check& check) {
        return check.verdict != Verdict::unknown ||
               std::ranges::contains(normally_unknown, check.id);
    });
    return unchecked;
}

int status_exit_code(const Report& problems) {
    constexpr int exit_unreachable = 4;
    int code = 0;
    for (const Check& problem : problems) {
        if (severity_of(problem) == ProblemSeverity::critical) {
            code = std::max(
                code, problem.id == "central_reachable" ? exit_unreachable : exit_needs_attention
            );
        }
    }
    return code;
}

Report doctor_rows(const Report& checks, const std::vector<std::string_view>& ids) {
    Report rows;
    for (Check check : checks) {
        if (check.verdict >= Verdict::warn) {
            const bool critical = severity_of(check) == ProblemSeverity::critical;
            check.verdict = critical ? Verdict::fail : Verdict::warn;
        }
        const std::string id = doctor_id(check, ids);
        const auto row = std::ranges::find_if(rows, [&](const Check& listed) {
            return listed.id == id && (listed.subject.empty() || listed.subject == check.subject);
        });
        if (row == rows.end()) {
            rows.push_back(std::move(check));
            continue;
        }
        // If this one was skipped, journal_file has already said why the journal can't be read.
        const bool explained = id == "journal_adopted" && row->verdict == Verdict::skip;
        if (check.verdict > row->verdict && !explained) {
            const auto& code = check.code.empty() ? check.id : check.code;
            *row = {id, check.verdict, check.measured, check.what_to_do, row->subject, code};
        }
    }
    return rows;
}

}  // namespace tapline::doctor
