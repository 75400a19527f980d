#include "central/ops/change/review.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "central/ops/change/approve.hpp"
#include "central/ops/plan/change_traits.hpp"
#include "central/ops/plan/legacy_record.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/restore_rights.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

using preflight::DryRunStatement;
using preflight::DryRunStep;

constexpr std::size_t max_summary_step_lines = 40;
constexpr std::size_t max_summary_repeats = 3;

void add_locks(const DryRunStatement& statement, LockWarnings& locks) {
    for (const preflight::TableLock& held : statement.locks) {
        if (lint::stops_everybody(held.lock)) {
            locks.unusable.insert(held.table);
        } else if (lint::stops_writes(held.lock)) {
            locks.read_only.insert(held.table);
        } else if (held.lock == lint::Lock::row_exclusive) {
            locks.rows_locked.insert(held.table);
        }
    }
    if (!statement.grows_with.empty()) {
        locks.grows_with.insert(statement.grows_with);
    }
}

std::string locks_text(const LockWarnings& locks) {
    std::string text;
    const auto append = [&text](std::string_view what, const std::set<std::string>& tables) {
        if (!tables.empty()) {
            text += fmt::format("    meanwhile {} {}\n", what, joined(tables));
        }
    };
    append("nobody can use", locks.unusable);
    append("nobody can write to", locks.read_only);
    append("only the rows being written are locked in", locks.rows_locked);
    if (!locks.grows_with.empty()) {
        text += fmt::format("    it takes longer with a larger {}\n", joined(locks.grows_with));
    } else if (locks.rows_locked.empty() && !text.empty()) {
        text += "    it locks for a moment, whatever the size of the tables\n";
    }
    return text;
}

/// As it was planned; what is very long stands in the report.
std::string indented(const std::string& sql) {
    constexpr int most_lines = 60;
    std::string text;
    std::istringstream lines(sql);
    int number = 0;
    for (std::string line; std::getline(lines, line);) {
        if (++number > most_lines) {
            return text + "  … (the rest: `change report`)\n";
        }
        if (line.find_first_not_of(" \t\r") != std::string::npos) {
            text += fmt::format("  {}\n", printable(line));
        }
    }
    return text;
}

std::string statements_text(const DryRunStep& step, const Plan& plan) {
    std::string text;
    std::size_t index = 0;
    LockWarnings together;
    for (const DryRunStatement& statement : step.statements) {
        const bool is_separate =
            statement.commits_separately.value_or(legacy::commits_separately(statement));
        if (is_separate) {
            text += locks_text(std::exchange(together, {}));
        }
        text += indented(statement.text.value_or(statement.sql));
        if (is_outside_hold(plan, step.id, index++)) {
            text += "    this runs while taps are served\n";
        }
        add_locks(statement, together);
        if (is_separate) {
            text += locks_text(std::exchange(together, {}));
        }
    }
    return text + locks_text(together);
}

/// Whether the statement only defines a new table, index, view or comment.
bool is_plain_definition(const std::string& text) {
    const sql::Tree tree = sql::Tree::parse(text);
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    return node.is("CreateStmt") || node.is("IndexStmt") || node.is("CommentStmt") ||
           (node.is("ViewStmt") && !node["replace"].flag());
}

/// A step that doesn't fit on a screen shows its definitions in one line each. No statement that a
/// person wrote is left out, because it could change prices or balances.
std::string step_summary(DryRunStep step, const Plan& plan) {
    std::string text = statements_text(step, plan);
    if (split_at(text, '\n').size() <= max_summary_step_lines) {
        return text;
    }
    LockWarnings locks;
    for (DryRunStatement& statement : step.statements) {
        add_locks(statement, locks);
        if (is_plain_definition(statement.text.value_or(""))) {
            statement.text.reset();
        }
    }
    if (step.generated) {
        return fmt::format(
            "  `rekey write` generated {}; `change report` shows the SQL\n{}",
            counted(step.statements.size(), "statement"),
            locks_text(locks)
        );
    }
    return statements_text(step, plan) + "  (`change report` shows the whole SQL)\n";
}

std::string conversion_summary(const Record& record) {
    const std::set<std::string> tables = lock_warnings(record).unusable;
    std::string text = "  `rekey write` generated these phases; `change report` shows the SQL\n";
    if (!tables.empty()) {
        text += fmt::format(
            "    at times nobody can use {}\n", first_few({tables.begin(), tables.end()}, 8)
        );
    }
    return text;
}

struct ReviewNote {
    std::string kind;
    std::string text;
};

/// In a summary, the first note of a frequent kind stands for the others.
std::string review_notes_text(const std::vector<ReviewNote>& notes, ReviewDetail detail) {
    std::map<std::string, std::size_t> counts;
    for (const ReviewNote& note : notes) {
        ++counts[note.kind];
    }
    std::set<std::string> shown;
    std::string text;
    for (const ReviewNote& note : notes) {
        const std::size_t count = counts.at(note.kind);
        if (detail == ReviewDetail::full || count <= max_summary_repeats) {
            text += note.text + "\n";
        } else if (shown.insert(note.kind).second) {
            text += fmt::format("{} (and {} more like this)\n", note.text, count - 1);
        }
    }
    return text;
}

/// Returns the hazards that the author told lint to ignore, with the reasons.
std::vector<std::string> lint_allowances(
    const Record& record, const std::vector<DryRunStep>& steps
) {
    std::vector<std::string> allowances;
    for (const DryRunStep& step : steps) {
        if (!step.allowances) {
            return legacy::lint_allowances(read_record_file(record.file("plan.sql")), steps);
        }
        if (step.lineage != revision::LineageName::tapline) {
            allowances.insert(allowances.end(), step.allowances->begin(), step.allowances->end());
        }
    }
    return allowances;
}

std::map<std::string, std::int64_t> rehearsed_ms(const Change& change) {
    std::map<std::string, std::int64_t> times;
    if (change.rehearsal) {
        for (const TimedStep& step : change.rehearsal->steps) {
            times[step.id] = step.ms;
        }
    }
    return times;
}

std::string stamp_text(const Plan& plan) {
    std::string text;
    if (!plan.stamp.empty()) {
        text = fmt::format("stamp {}\n", joined(plan.stamp, " "));
    }
    for (const std::string& one : plan.accept) {
        text += fmt::format("accept {}\n", printable(one));
    }
    return text;
}

std::string database_roles_text(const Plan& plan) {
    std::string text;
    if (!plan.settings.freeze_role.empty()) {
        text = fmt::format(
            "{} is read-only during a hold; after a failure, {}\n",
            printable(plan.settings.freeze_role),
            plan.settings.keep_frozen ? "until the change is resumed or undone"
                                      : "at most until --hold has elapsed"
        );
    }
    for (const std::string& role :
         {plan.settings.app_role, plan.settings.gateway_role, plan.settings.page_role}) {
        text += role.empty()
                    ? ""
                    : fmt::format("afterwards, the role {} gets its grants\n", printable(role));
    }
    return text;
}

std::vector<ReviewNote> review_notes(
    const Record& record, const Change& change, const std::vector<DryRunStep>& steps
) {
    const Plan& plan = change.planned();
    std::vector<ReviewNote> notes;
    for (const PlannedFinding& finding : plan.findings) {
        const std::string level(
            finding.limited_step.empty() ? to_string(finding.severity) : "lock"
        );
        notes.push_back(
            {level + " " + finding.hazard,
             fmt::format(
                 "lint {}: {} line {}: {}", level, finding.file, finding.line, finding.message
             )}
        );
    }
    if (change.rehearsal) {
        for (const std::string& violation : lock_limit_violations(plan, *change.rehearsal)) {
            notes.push_back({"lock limit", "lint block: " + violation});
        }
    }
    for (const std::string& line : plan.kept_in_hold) {
        notes.push_back({"hold", printable(line)});
    }
    for (const std::string& allowance : lint_allowances(record, steps)) {
        notes.push_back({allowance, "lint was silenced: " + printable(allowance)});
    }
    return notes;
}

std::string rollback_text(const Change& change) {
    if (!change.rehearsal) {
        return "rollback: known once a rehearsal has passed\n";
    }
    if (change.rehearsal->downgrade_proven) {
        return "rollback: a downgrade, proven on restored rows\n  it drops any data that others "
               "write into the tables and columns that this change adds\n";
    }
    if (is_own_upgrade(change.planned())) {
        return "rollback: none is proven; a restore can't take tapline's own revisions back\n";
    }
    if (!change.host_snapshot.empty()) {
        return fmt::format(
            "rollback: the host's snapshot '{}', which tapline can neither check nor restore\n"
            "  taps resend their pours; all else that is written after it is lost\n",
            printable(change.host_snapshot)
        );
    }
    if (only_installs_tapline(change.planned())) {
        return "rollback: `tapline-central uninstall`, which keeps all of the bar's rows\n";
    }
    return fmt::format(
        "rollback: a restore, {} s in the rehearsal ({})\n"
        "  it keeps pours and new rows of the tables in `carry`; other edits since the run are "
        "listed and lost\n",
        (change.rehearsal->restore_ms + 999) / 1'000,
        printable_message(change.rehearsal->downgrade_failure)
    );
}

std::string fenced_section(const char* title, const char* language, const std::string& text) {
    if (text.empty()) {
        return {};
    }
    std::size_t longest = 2;
    for (std::size_t at = text.find('`'); at != std::string::npos; at = text.find('`', at)) {
        const std::size_t end = std::min(text.find_first_not_of('`', at), text.size());
        longest = std::max(longest, end - at);
        at = end;
    }
    const std::string fence(longest + 1, '`');
    return fmt::format("\n## {}\n\n{}{}\n{}\n{}\n", title, fence, language, text, fence);
}

/// Planning the same change again must not hide an objection from the next reviewer.
std::string earlier_rejections_text(const Record& record, const Change& change) {
    if (change.state >= State::running) {
        return {};
    }
    const Plan& plan = change.planned();
    std::string text;
    for (const Change& other : changes_of_database(record.directory().parent_path(), plan)) {
        if (other.rejection && other.plan && other.plan->digest == plan.digest) {
            text += fmt::format(
                "{} had the same plan, and was {}\n", other.id, rejection_text(*other.rejection)
            );
        }
    }
    return text;
}

}  // namespace

std::string review_text(const Record& record, const Change& change, ReviewDetail detail) {
    const auto planned = read_statements(record.file("statements.json"));
    if (!planned) {
        return {};
    }
    const auto times = rehearsed_ms(change);
    const Plan& plan = change.planned();
    std::string text = earlier_rejections_text(record, change) + stamp_text(plan);
    if (plan.keeps_alembic) {
        text += "the bar's tables and alembic_version are left to the bar's own Alembic\n";
    }
    std::vector<std::string> own;
    std::int64_t own_ms = 0;
    for (const DryRunStep& step : planned->steps) {
        const std::string& id = step.id;
        const auto time = times.find(id);
        const std::string took =
            time == times.end() ? "" : fmt::format(", {} ms in the rehearsal", time->second);
        if (step.lineage == revision::LineageName::tapline) {
            own.push_back(id);
            own_ms += time == times.end() ? 0 : time->second;
            continue;
        }
        text += fmt::format("{}{}\n", id, took);
        if (detail == ReviewDetail::full) {
            text += statements_text(step, plan);
        } else if (!traits_of(plan).is_generated) {
            text += step_summary(step, plan);
        }
        if (is_under_lock_limit(plan, id)) {
            text += fmt::format(
                "    the run rolls this step back if it takes {} ms (lock_limit_ms)\n",
                plan.lock_limit_ms
            );
        }
    }
    if (detail == ReviewDetail::summary && traits_of(plan).is_generated) {
        text += conversion_summary(record);
    }
    if (!own.empty()) {
        text += fmt::format(
            "{}{}: tapline's own tables{}\n",
            own.size() > 1 ? own.front() + " to " : "",
            own.back(),
            change.rehearsal ? fmt::format(", {} ms in the rehearsal", own_ms) : ""
        );
    }
    for (const PlannedJournal& journal : plan.journals) {
        text += fmt::format("{} in the taps' journals\n{}", journal.id, indented(journal.sql));
    }
    text += database_roles_text(plan) +
            review_notes_text(review_notes(record, change, planned->steps), detail);
    return text + rollback_text(change) +
           (change.rehearsal ? downgrade_limits_text(*change.rehearsal) : "") +
           change.several_roles();
}

std::string review_sections(const Record& record, const Change& change) {
    return fenced_section(
               "Locks and rollback", "", review_text(record, change, ReviewDetail::full)
           ) +
           fenced_section("SQL", "sql", read_record_file(record.file("plan.sql")));
}

LockWarnings lock_warnings(const Record& record) {
    LockWarnings locks;
    const auto planned =
        read_statements(record.file("statements.json")).value_or(preflight::DryRun());
    for (const DryRunStep& step : planned.steps) {
        if (step.lineage == revision::LineageName::tapline) {
            continue;
        }
        for (const DryRunStatement& statement : step.statements) {
            add_locks(statement, locks);
        }
    }
    return locks;
}

}  // namespace tapline::change
