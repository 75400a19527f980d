#include "central/schema/revision/legacy_settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/revision/half_done.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/directory.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

constexpr const char* inherited_variable = "tapline.legacy_revisions";

constexpr std::string_view may_read_ledger_sql = R"sql(
SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'tapline' AND c.relname = $1
    AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
)sql";
// A revision counts from its last upgrade, or else from its first stamp. Later stamps only accept
// an edited file.
constexpr std::string_view unmarked_applied_sql = R"sql(
SELECT revision_id, digest, since < (SELECT coalesce(max(log_id), 0) FROM tapline.revision_log
    WHERE lineage = 'sql_settings' AND revision_id = '*') AS switched
FROM (
    SELECT revision_id,
        (array_agg(action ORDER BY log_id DESC) FILTER (WHERE lineage = 'app'))[1] AS action,
        (array_agg(digest ORDER BY log_id DESC) FILTER (WHERE lineage = 'app'))[1] AS digest,
        coalesce(max(log_id) FILTER (WHERE action = 'upgrade'), min(log_id)) AS since,
        coalesce(max(log_id) FILTER (WHERE lineage = 'sql_settings'), 0) AS marked
    FROM tapline.revision_log
    WHERE lineage IN ('app', 'sql_settings') AND outcome = 'done' AND revision_id <> 'base'
    GROUP BY revision_id
) r WHERE action <> 'downgrade' AND marked < since ORDER BY since
)sql";
constexpr std::string_view unmarked_begun_sql = R"sql(
SELECT p.revision_id FROM tapline.revision_progress p
WHERE p.lineage = 'app' AND p.direction = 'upgrade' AND NOT EXISTS (
    SELECT FROM tapline.revision_log m
    WHERE m.lineage = 'sql_settings' AND m.revision_id = p.revision_id AND m.finished_at >= p.began_at)
)sql";

const Lineage& built_in_app() {
    static const Lineage lineage = load(from_embedded(embedded_app()), Dialect::postgres);
    return lineage;
}

std::vector<std::string> unmarked_begun(pg::Session& session) {
    if (session.query(may_read_ledger_sql, "revision_progress").empty()) {
        return {};
    }
    return pg::first_column(session.run(unmarked_begun_sql));
}

std::vector<std::string> unmarked_revisions(pg::Session& session, bool with_switched) {
    std::vector<std::string> ids;
    if (session.query(may_read_ledger_sql, "revision_log").empty()) {
        return ids;
    }
    for (const pg::Row row : session.run(unmarked_applied_sql)) {
        const std::string id(row.text(0));
        const Revision* ours = built_in_app().find(id);
        const bool built_in = ours != nullptr && digest(*ours) == row.text(1);
        if (!built_in && (with_switched || !row.boolean(2))) {
            ids.push_back(id);
        }
    }
    const std::vector<std::string> begun = unmarked_begun(session);
    ids.insert(ids.end(), begun.begin(), begun.end());
    return ids;
}

}  // namespace

bool is_built_in(LineageName lineage, const Revision& revision) {
    if (lineage != LineageName::app) {
        return true;
    }
    const Revision* ours = built_in_app().find(revision.id);
    return ours != nullptr && digest(*ours) == digest(revision);
}

std::vector<std::string> legacy_revisions(pg::Session& session) {
    return unmarked_revisions(session, false);
}

bool has_legacy_history(pg::Session& session) {
    return !unmarked_revisions(session, true).empty();
}

std::string is_legacy_sql(const std::string& id) {
    return fmt::format(
        "EXISTS (SELECT FROM ({}) u WHERE revision_id = {} AND NOT switched)",
        unmarked_applied_sql,
        pg::quote_literal(id)
    );
}

SqlSettings settings_of_step(
    pg::Session& session, LineageName lineage, const Revision& revision, Direction direction
) {
    if (is_built_in(lineage, revision) ||
        std::ranges::contains(split_at(session.variable(inherited_variable), ','), revision.id)) {
        return SqlSettings::fixed;
    }
    std::vector<std::string> legacy;
    if (direction == Direction::downgrade) {
        legacy = legacy_revisions(session);
    } else if (!revision.upgrade.transaction || !revision.upgrade.batches.empty()) {
        legacy = unmarked_begun(session);
    }
    return std::ranges::contains(legacy, revision.id) ? SqlSettings::fixed : SqlSettings::database;
}

std::string mark_revision_sql(const std::string& id, const std::string& author) {
    return fmt::format(
        "INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, "
        "duration_ms, system_user_name) VALUES ('sql_settings', {}, 'stamp', 'done', '{{}}', 0, "
        "{})",
        pg::quote_literal(id),
        pg::quote_literal(author)
    );
}

void record_settings_switch(pg::Session& session) {
    if (!session.boolean("SELECT pg_try_advisory_xact_lock($1)", runner_lock_key)) {
        throw Error(
            ErrorKind::refused,
            "runner_busy",
            "an upgrade of this database is running",
            "nothing was changed; wait for it to finish, then run this command again"
        );
    }
    if (const auto begun = HalfDoneLedger(session).all(LineageName::app); !begun.empty()) {
        throw Error(
            ErrorKind::refused,
            "half_done",
            fmt::format("this database is half way through {}", begun.front().id),
            "nothing was changed; finish that revision first, so that all of it has the same "
            "settings"
        );
    }
    session.run(mark_revision_sql("*", who()));
}

void inherit_legacy_revisions(pg::Session& source, pg::ConnectOptions& scratch) {
    if (const auto ids = unmarked_revisions(source, true); !ids.empty()) {
        scratch.variables[inherited_variable] = joined(ids, ",");
    }
}

}  // namespace tapline::revision
