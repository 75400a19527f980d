#include "central/schema/catalog/recorded_schema.hpp"

#include "central/schema/revision/ledger.hpp"
#include "common/revision/digest.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

constexpr std::string_view may_read_log_sql = R"sql(
SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE (n.nspname, c.relname) = ('tapline', 'revision_log') AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
)sql";
constexpr std::string_view any_recorded_sql =
    "SELECT 1 FROM tapline.revision_log WHERE lineage = 'expected_schema' LIMIT 1";
constexpr std::string_view find_recorded_sql = R"sql(
SELECT downgrade_sql FROM tapline.revision_log WHERE lineage = 'expected_schema' AND digest = $1 ORDER BY log_id DESC LIMIT 1
)sql";
constexpr std::string_view store_recorded_sql = R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, digest, heads_after, duration_ms, system_user_name, downgrade_sql)
VALUES ('expected_schema', '*', 'stamp', 'done', $1, '{}', 0, $3, $2)
)sql";

}  // namespace

std::string schema_key(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    std::size_t index
) {
    const revision::Lineage& lineage = set[index].lineage;
    std::string text(to_string(set[index].name));
    for (const std::string& id : lineage.with_ancestors(heads[index])) {
        revision::Revision upgrade = lineage.at(id);
        upgrade.downgrade = {};
        text += revision::digest(upgrade);
    }
    // The bar's revisions can add triggers that call our functions, and those count as ours.
    if (constexpr auto app = revision::LineageName::app; set[index].name != app) {
        const auto ids =
            set.front().name == app ? heads.front() : revision::Ledger(session).heads(app);
        text += joined(revision::IdSet(ids.begin(), ids.end()));
    }
    return to_hex(sha256(text));
}

std::optional<Snapshot> find_recorded_schema(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    std::size_t index
) {
    if (session.run(may_read_log_sql).empty() || session.run(any_recorded_sql).empty()) {
        return std::nullopt;
    }
    const pg::Result found =
        session.query(find_recorded_sql, schema_key(session, set, heads, index));
    if (found.empty()) {
        return std::nullopt;
    }
    return parse_snapshot(found[0].text(0), "the expected schema in tapline.revision_log");
}

void store_recorded_schemas(pg::Session& session, const RecordedSchemas& schemas) {
    for (const auto& [key, text] : schemas) {
        const pg::Result stored = session.query(find_recorded_sql, key);
        if (stored.empty() || stored[0].text(0) != text) {
            session.query(store_recorded_sql, key, text, revision::who());
        }
    }
}

}  // namespace tapline::catalog
