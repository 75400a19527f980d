#include "central/ops/change/impact/lock_limit.hpp"

#include <array>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/lint/catalog.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/hazard.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

// $1 is the remaining time and $2 the whole limit, in ms. Shorter timeouts of the revision stay.
// A wait for a lock ends first, because the runner retries after that.
constexpr std::string_view shorten_timeouts_sql = R"sql(
SELECT set_config(name, least(ms, nullif(1000 * extract(epoch FROM current_setting(name)::interval), 0))::bigint::text, true)
FROM (VALUES ('statement_timeout', $1::bigint), ('lock_timeout', ($1::bigint + 1) / 2),
    ('idle_in_transaction_session_timeout', $2::bigint)) AS timeouts (name, ms)
)sql";

constexpr std::array lock_hazards{
    lint::Hazard::full_scan_under_lock,
    lint::Hazard::index_build_under_lock,
    lint::Hazard::blocks_writes,
    lint::Hazard::blocks_reads_and_writes,
    lint::Hazard::slow_work_under_lock,
    lint::Hazard::validate_in_same_transaction};
constexpr std::array row_writing_hazards{
    lint::Hazard::table_rewrite, lint::Hazard::whole_table_write};

/// Pairs of table and column.
using NewColumnNames = std::set<std::pair<std::string, std::string>>;

/// A cast with a length or precision cuts values silently, so it counts as a computation.
bool has_computing_using_clause(sql::Node command) {
    sql::Node value = command["def"]["raw_default"];
    if (value.is("TypeCast") && !value["typeName"]["typmods"]) {
        value = value["arg"];
    }
    return value && (!value.is("ColumnRef") || lint::column_of(value) != command["name"].text());
}

bool may_overwrite_values(sql::Node statement, const NewColumnNames& added) {
    bool found = !statement || statement.is("DoStmt");
    sql::walk(statement, [&](std::string_view key, sql::Node node) {
        if (key == "UpdateStmt") {
            for (const sql::Node target : node["targetList"].items()) {
                found =
                    found ||
                    !added.contains({lint::relation_name(node["relation"]), target["name"].text()});
            }
        }
        found = found || key == "MergeStmt" || (key == "onConflictClause" && node["targetList"]) ||
                (key == "AlterTableCmd" && node["subtype"].text() == "AT_AlterColumnType" &&
                 has_computing_using_clause(node));
        return !found;
    });
    return found;
}

/// No rehearsal can clear these statements, because they may destroy values that arrive after it.
std::set<int> overwriting_lines(const revision::Section& section) {
    std::set<int> lines;
    NewColumnNames added;
    for (const revision::Statement& statement : section.statements) {
        const sql::Tree tree = sql::Tree::parse(statement.text);
        const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
        if (may_overwrite_values(node, added)) {
            const int last =
                statement.line + static_cast<int>(std::ranges::count(statement.text, '\n'));
            for (int line = statement.line; line <= last; ++line) {
                lines.insert(line);
            }
        }
        if (node.is("RenameStmt")) {
            added.clear();
        }
        for (const sql::Node command : node["cmds"].items()) {
            if (command["subtype"].text() == "AT_AddColumn" && !command["missing_ok"].flag()) {
                added.emplace(
                    lint::relation_name(node["relation"]), command["def"]["colname"].text()
                );
            }
        }
    }
    return lines;
}

}  // namespace

void place_under_lock_limit(const revision::Revision& step, std::int64_t limit_ms, Plan& plan) {
    if (limit_ms == 0 || !step.upgrade.transaction || !step.upgrade.batches.empty()) {
        return;
    }
    const std::set<int> overwriting = overwriting_lines(step.upgrade);
    for (Json& finding : plan.findings) {
        const auto hazard = lint::parse_hazard(finding.value("hazard", ""));
        if (!hazard || finding.value("file", "") != step.file ||
            finding.value("severity", "") != "block") {
            continue;
        }
        if (has_item(lock_hazards, *hazard) || (has_item(row_writing_hazards, *hazard) &&
                                                !overwriting.contains(finding.value("line", 0)))) {
            finding[limited_step_key] = step.id;
            plan.lock_limit_ms = limit_ms;
        }
    }
}

LockLimit::LockLimit(const Plan& plan, revision::RunOptions& run) : plan_(plan) {
    run.inside = [this,
                  next = run.inside](pg::Session& session, const std::string& step, bool done) {
        if (!done) {
            step_ = step;
            session_ = is_under_lock_limit(plan_, step) ? &session : nullptr;
            deadline_ =
                std::chrono::steady_clock::now() + std::chrono::milliseconds(plan_.lock_limit_ms);
            shorten_timeouts();
        }
        if (next) {
            next(session, step, done);
        }
    };
    run.progress = [this, next = run.progress](const revision::StatementProgress& progress) {
        if (next) {
            next(progress);
        }
        if (progress.revision.id != step_) {
            session_ = nullptr;
        }
        // Deferred triggers run after the last statement.
        if (!progress.executed || progress.statement + 1 == progress.statements) {
            shorten_timeouts();
        }
    };
}

void LockLimit::shorten_timeouts() const {
    if (session_ == nullptr) {
        return;
    }
    const std::int64_t remaining_ms =
        std::chrono::ceil<std::chrono::milliseconds>(deadline_ - std::chrono::steady_clock::now())
            .count();
    if (remaining_ms <= 0) {
        throw Error(ErrorKind::pg, "canceled", "the lock limit was reached", "");
    }
    session_->query(shorten_timeouts_sql, remaining_ms, plan_.lock_limit_ms);
}

revision::RunReport LockLimit::upgrade(revision::Runner& runner) const {
    try {
        return runner.upgrade(plan_.target);
    } catch (const Error& error) {
        if (session_ == nullptr || error.code() != "canceled" ||
            std::chrono::steady_clock::now() < deadline_) {
            throw;
        }
        throw Error(
            ErrorKind::refused,
            "lock_limit",
            fmt::format(
                "{} reached the lock limit of {} ms and was rolled back", step_, plan_.lock_limit_ms
            ),
            "try again at a quieter time; or run `change undo`, then raise lock_limit_ms in "
            "[change] or use the safe form that `lint` shows"
        );
    }
}

}  // namespace tapline::change
