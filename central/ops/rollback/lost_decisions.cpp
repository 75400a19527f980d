#include "central/ops/rollback/lost_decisions.hpp"

#include <set>
#include <string_view>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

/// The string_views are SQL about a row of `table`.
struct DecisionKind {
    const char* name;
    const char* table;
    std::string_view key;
    std::string_view made_at;
    std::string_view description;
    std::string_view pour_id = "NULL";
    bool alters_receipts = false;
};

constexpr DecisionKind decision_kinds[] = {
    {"corrections",
     "tapline.correction",
     "journal_id, epoch, seq, number",
     "created_at",
     "format('%s of pour %s to %s ml for %s, guest %s, keg %s (%s)', kind, pour_id, new_volume_ml, "
     "new_amount, new_guest_id, new_keg_id, reason)",
     "pour_id"},
    {"write-offs",
     "tapline.write_off",
     "journal_id, encode(row_hash, 'hex')",
     "written_off_at",
     "format('write-off of %s ml from keg %s (%s)', volume_ml, coalesce(keg_id, 'none'), reason)"},
    {"accepted-balances",
     "tapline.accepted_balance",
     "subject, subject_id",
     "accepted_at",
     "format('accepted a difference of %s %s (%s)', subject, subject_id, reason)"},
    {"accepted-pours",
     "tapline.accepted_pour",
     "journal_id, epoch, seq, code",
     "accepted_at",
     "format('accepted %s of journal %s, seq %s (%s)', code, journal_id, seq, reason)"},
    {"periods",
     "tapline.period",
     "period_id",
     "closed_at",
     "format('closed the period before %s (%s)', ends_at, reason)"},
    {"archives",
     "tapline.archive_file",
     "file_id, row_count",
     "created_at",
     "format('archived %s rows into %s', row_count, path)",
     "NULL",
     true},
    {"erasures",
     "tapline.erasure",
     "erasure_id",
     "erased_at",
     "format('erased a guest (%s)', reason)",
     "NULL",
     true},
};

constexpr std::string_view decision_rows_sql = R"sql(
SELECT ROW({0}, extract(epoch FROM {1}))::text,
    format('%s, %s: %s', to_char({1} AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), who, {2}), {3}
FROM {4} ORDER BY {1}
)sql";

constexpr std::string_view last_archived_sql = R"sql(
SELECT DISTINCT ON (journal_id, epoch) journal_id, epoch, block * 128 + (SELECT max(o) FROM unnest(offsets) AS o)
FROM tapline.archived_block ORDER BY journal_id, epoch, block DESC
)sql";
constexpr std::string_view cursor_reaches_sql =
    "SELECT FROM tapline.cursor WHERE journal_id = $1::uuid AND epoch = $2::bigint AND cursor >= "
    "$3::bigint";

pg::Result read_decisions(pg::Session& session, const DecisionKind& kind) {
    if (!has_table(session, kind.table)) {
        return {};
    }
    return session.run(fmt::format(
        decision_rows_sql, kind.key, kind.made_at, kind.description, kind.pour_id, kind.table
    ));
}

}  // namespace

std::vector<LostDecisions> find_lost_decisions(pg::Session& failed, pg::Session& copy) {
    std::vector<LostDecisions> losses;
    for (const DecisionKind& kind : decision_kinds) {
        std::set<std::string, std::less<>> restored;
        for (const pg::Row row : read_decisions(copy, kind)) {
            restored.emplace(row.text(0));
        }
        LostDecisions lost{
            .name = kind.name, .table = kind.table, .altered_receipts = kind.alters_receipts};
        for (const pg::Row row : read_decisions(failed, kind)) {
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

std::vector<std::string> decision_tables(pg::Session& session) {
    std::vector<std::string> tables;
    for (const DecisionKind& kind : decision_kinds) {
        if (has_table(session, kind.table)) {
            tables.emplace_back(kind.table);
        }
    }
    return tables;
}

void refuse_archived_pours(pg::Session& failed, pg::Session& copy) {
    if (!level::has(failed, level::Feature::periods)) {
        return;
    }
    const bool has_cursors = level::has(copy, level::Feature::settling);
    for (const pg::Row row : failed.run(last_archived_sql)) {
        if (!has_cursors ||
            copy.query(cursor_reaches_sql, row.text(0), row.text(1), row.text(2)).empty()) {
            throw Error(
                ErrorKind::refused,
                "archived_since_backup",
                "pours that were settled after this change's backup have been archived, so a "
                "restore couldn't keep their charges",
                "nothing was rolled back; fix forward instead: docs/runbooks/hotfix.md"
            );
        }
    }
}

}  // namespace tapline::change
