#include "central/schema/revision/own_tables.hpp"

#include <algorithm>
#include <array>

#include "central/db/level/schema_level.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/error.hpp"

namespace tapline::revision {

namespace {

/// The revision that the start script stands for. Later ones run as everywhere.
constexpr const char* begun_at = "t0008_rules";

constexpr std::string_view keep_alembic_sql =
    "INSERT INTO tapline.setting (key, value) VALUES ('tables', 'alembic') ON CONFLICT DO NOTHING";
constexpr std::string_view leave_alembic_sql = "DELETE FROM tapline.setting WHERE key = 'tables'";
constexpr std::string_view tables_are_sql =
    "SELECT EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = $1)";
constexpr std::string_view has_settled_sql = "SELECT EXISTS (SELECT FROM tapline.receipt)";
constexpr std::string_view has_archived_sql = "SELECT EXISTS (SELECT FROM tapline.archived_block)";
constexpr std::string_view has_bar_tables_sql =
    "SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('public.pours')"
    " AND attname = 'client_tx_id' AND NOT attisdropped) AND to_regclass('public.beverages') IS "
    "NOT NULL";

constexpr std::string_view has_recording_sql = R"sql(
SELECT EXISTS (SELECT FROM tapline.revision_log WHERE lineage = 'app' AND revision_id = '0001_pour_log' AND outcome = 'done')
)sql";
constexpr std::string_view has_app_version_sql = R"sql(
SELECT to_regclass('public.alembic_version') IS NOT NULL
)sql";
// A version row that Alembic wrote has no entry in our log, except a stamp that found it there.
constexpr std::string_view migrated_by_alembic_sql = R"sql(
SELECT EXISTS (SELECT FROM public.alembic_version v WHERE NOT EXISTS (
    SELECT FROM tapline.revision_log l
    WHERE l.lineage = 'app' AND v.version_num = ANY (l.heads_after)
        AND (l.action = 'upgrade' OR v.version_num <> ALL (l.heads_before))))
)sql";

/// Triggers on the bar's tables, and openings read from them. The files are frozen, so this is
/// always the same choice.
bool names_bar_tables(const std::string& sql) {
    constexpr std::array tables{"taps", "cards", "kegs", "guests", "beverages"};
    return std::ranges::any_of(tables, [&sql](const char* table) {
        return sql::mentions(sql, {"public", table});
    });
}

void make_schema(pg::Session& session, const Lineage& lineage) {
    for (const Revision& revision : lineage.revisions()) {
        for (const Statement& statement : revision.upgrade.statements) {
            if (!names_bar_tables(statement.text)) {
                session.run(statement.text);
            }
        }
        if (revision.id == begun_at) {
            break;
        }
    }
    for (const EmbeddedFile& file : embedded_start()) {
        session.run(file.body);
    }
}

void refuse_existing_schema(pg::Session& session) {
    if (level::may(session, "setting")) {
        throw Error(
            ErrorKind::refused,
            "started_already",
            "this database has the schema tapline already",
            "nothing was changed; `tapline-central rules list` shows the rules in use"
        );
    }
    if (has_standard_tables(session)) {
        throw Error(
            ErrorKind::refused,
            "bar_tables",
            "this database has the bar's standard tables, for which tapline already has settling "
            "rules",
            "nothing was changed; `tapline-central upgrade` creates the schema tapline for them"
        );
    }
}

}  // namespace

bool has_own_tables(pg::Session& session) {
    return level::may(session, "setting") && session.boolean(tables_are_sql, "own");
}

bool is_being_connected(pg::Session& session) {
    const auto holds = [&session](std::string_view sql) { return session.boolean(sql); };
    return has_own_tables(session) && !holds(has_settled_sql) &&
           !(level::has(session, level::Feature::periods) && holds(has_archived_sql));
}

bool has_recording_table(pg::Session& session) {
    return has_own_tables(session) && session.boolean(has_recording_sql);
}

bool has_standard_tables(pg::Session& session) {
    return session.boolean(has_bar_tables_sql);
}

bool keeps_alembic(pg::Session& session) {
    return level::may(session, "setting") && session.boolean(tables_are_sql, "alembic");
}

void set_keeps_alembic(pg::Session& session, bool keeps) {
    if (keeps != keeps_alembic(session) && level::may(session, "setting")) {
        session.run(keeps ? keep_alembic_sql : leave_alembic_sql);
    }
}

bool is_at_foreign_revision(pg::Session& session) {
    const LineageSet built_in = load_lineages({std::nullopt, LineageName::app});
    const std::vector<std::string> heads = Ledger(session).heads(LineageName::app);
    return heads_with_files(built_in.front().lineage, heads) != heads;
}

bool is_migrated_by_alembic(pg::Session& session) {
    if (!session.boolean(has_app_version_sql)) {
        return false;
    }
    return level::has(session, level::Feature::revision_log)
               ? session.boolean(migrated_by_alembic_sql)
               : !Ledger(session).heads(LineageName::app).empty();
}

LineageSet without_foreign_app(LineageSet set, pg::Session& session) {
    if (has_own_tables(session) || keeps_alembic(session)) {
        std::erase_if(set, [](const DatabaseLineage& lineage) {
            return lineage.name == LineageName::app;
        });
    }
    return set;
}

void begin_with_own_tables(const RunOptions& options, const std::string& target) {
    LineageOptions only;
    only.only = LineageName::tapline;
    const LineageSet set = load_lineages(only);
    Runner runner(set, options);
    refuse_existing_schema(runner.session());
    StampRequest request{{begun_at}, false, {}, {}};
    request.beside = [&set](pg::Session& session) { make_schema(session, set.front().lineage); };
    runner.stamp_if(request);
    runner.upgrade(target);
}

}  // namespace tapline::revision
