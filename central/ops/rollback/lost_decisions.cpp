#include "central/ops/rollback/lost_decisions.hpp"

#include <algorithm>
#include <set>
#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/ops/rollback/table_policy.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

constexpr std::string_view decision_rows_sql = R"sql(
SELECT ROW({0}, extract(epoch FROM {1}))::text,
    concat_ws(', ', to_char({1} AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), {2}) || ': ' || {3}, {4}
FROM {5} WHERE $1::text[] IS NOT NULL AND {6} ORDER BY {1}
)sql";

constexpr std::string_view last_archived_sql = R"sql(
SELECT DISTINCT ON (journal_id, epoch) journal_id, epoch, block * 128 + (SELECT max(o) FROM unnest(offsets) AS o)
FROM tapline.archived_block WHERE epoch > 0 ORDER BY journal_id, epoch, block DESC
)sql";
// Interrupted pours have epoch 0, which has no cursor, so each is looked for.
constexpr std::string_view archived_interruptions_sql =
    "SELECT journal_id || '/' || block * 128 + o FROM tapline.archived_block, unnest(offsets) AS o "
    "WHERE epoch = 0";
constexpr std::string_view settled_interruptions_sql =
    "SELECT journal_id || '/' || seq FROM tapline.receipt WHERE epoch = 0";
constexpr std::string_view cursor_reaches_sql =
    "SELECT FROM tapline.cursor WHERE journal_id = $1::uuid AND epoch = $2::bigint AND cursor >= "
    "$3::bigint";

pg::Result read_decisions(pg::Session& session, const TablePolicy& policy, pg::ArrayBuilder steps) {
    if (!has_table(session, policy.table)) {
        return {};
    }
    const LossPolicy& loss = policy.loss;
    const std::string select = fmt::format(
        decision_rows_sql,
        loss.key,
        loss.made_at,
        loss.who,
        loss.description,
        loss.pour_id,
        policy.table,
        loss.filter
    );
    return session.query(select, steps);
}

/// What the change itself has stored is meant to be undone.
pg::ArrayBuilder steps_that_may_write(
    const char* table, const Plan& plan, const ChangeEffects& effects
) {
    const auto writes_table = [table](const sql::Write& write) {
        return write.table.text() == table;
    };
    pg::ArrayBuilder steps;
    if (effects.may_write_anything || std::ranges::any_of(effects.writes, writes_table)) {
        for (const PlannedStep& step : plan.steps) {
            steps.text(step.id);
        }
    }
    return steps;
}

bool has_archived_pours_of(pg::Session& copy, pg::Session& failed) {
    const bool has_cursors = has_tapline(copy);
    for (const pg::Row row : failed.run(last_archived_sql)) {
        if (!has_cursors ||
            copy.query(cursor_reaches_sql, row.text(0), row.text(1), row.text(2)).empty()) {
            return false;
        }
    }
    std::vector<std::string> missing = pg::first_column(failed.run(archived_interruptions_sql));
    if (has_cursors && !missing.empty()) {
        for (const auto sql : {settled_interruptions_sql, archived_interruptions_sql}) {
            for (const pg::Row known : copy.run(sql)) {
                std::erase(missing, known.text(0));
            }
        }
    }
    return missing.empty();
}

}  // namespace

std::vector<LostDecisions> find_lost_decisions(
    pg::Session& failed, pg::Session& copy, const Plan& plan, const ChangeEffects& effects
) {
    const bool is_set_up = has_tapline(copy);
    std::vector<LostDecisions> losses;
    for (const TablePolicy& policy : table_policies()) {
        if (policy.loss.name.empty() || (policy.loss.is_setting && !is_set_up)) {
            continue;
        }
        std::set<std::string, std::less<>> restored;
        for (const pg::Row row : read_decisions(copy, policy, {})) {
            restored.emplace(row.text(0));
        }
        LostDecisions lost{
            .name = std::string(policy.loss.name),
            .table = policy.table,
            .altered_receipts = policy.loss.alters_receipts};
        const pg::ArrayBuilder steps = steps_that_may_write(policy.table, plan, effects);
        for (const pg::Row row : read_decisions(failed, policy, steps)) {
            if (restored.contains(row.text(0))) {
                continue;
            }
            lost.lines.emplace_back(row.text(1));
            if (!row.is_null(2)) {
                lost.pour_ids.emplace_back(row.text(2));
            }
        }
        if (!lost.lines.empty()) {
            losses.push_back(std::move(lost));
        }
    }
    return losses;
}

std::vector<LostTable> find_lost_tables(pg::Session& live, pg::Session& copy) {
    std::vector<LostTable> lost;
    if (has_tapline(copy) || !has_tapline(live)) {
        return lost;
    }
    for (const auto& [name, table, filter] : feature_losses()) {
        if (!lost.empty() && lost.back().name == name) {
            continue;
        }
        const pg::Result count =
            live.run(fmt::format("SELECT count(*) FROM {} WHERE {}", table, filter));
        if (const std::int64_t rows = count[0].integer(0); rows > 0) {
            lost.push_back(
                {name,
                 fmt::format(
                     "{} of {}, because the backup is older than tapline's installation",
                     counted(rows, "row"),
                     table
                 )}
            );
        }
    }
    return lost;
}

std::vector<std::string> decision_tables(pg::Session& session) {
    std::vector<std::string> tables;
    for (const TablePolicy& policy : table_policies()) {
        const bool is_compared =
            !policy.loss.name.empty() || policy.action == OnRestore::with_grants;
        if (is_compared && has_table(session, policy.table)) {
            tables.emplace_back(policy.table);
        }
    }
    return tables;
}

void refuse_archived_pours(pg::Session& failed, pg::Session& copy) {
    if (has_tapline(failed) && !has_archived_pours_of(copy, failed)) {
        throw Error(
            ErrorKind::refused,
            "archived_since_backup",
            "pours that were settled after this change's backup have been archived, so a "
            "restore couldn't keep their charges",
            "nothing was rolled back; fix forward instead: docs/guides/change-schema.md"
        );
    }
}

}  // namespace tapline::change
