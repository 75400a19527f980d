#include "central/ops/deploy/alembic.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/rollout/removals.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/error.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

constexpr std::string_view store_rule_sql = R"sql(
INSERT INTO tapline.settling_rules AS r (name, body) VALUES ($1, $2)
ON CONFLICT (name) DO UPDATE SET body = excluded.body WHERE r.body <> excluded.body
)sql";

/// The columns of the bar's table of pours. It is empty while no rules fit.
std::set<std::string> read_pour_columns(pg::Session& session) {
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    std::set<std::string> columns;
    if (const auto* const* rules = std::get_if<const bar::Rules*>(&fit)) {
        const std::string prefix = bar::pour_insert(**rules).table.text() + ".";
        for (const auto& [name, type] : situation.schema.types) {
            if (std::string_view column = name; take_prefix(column, prefix)) {
                columns.emplace(column);
            }
        }
    }
    return columns;
}

}  // namespace

void read_alembic_progress(pg::Session& session, const rollout::Publication& files, State& state) {
    if (!bar::has_rollout_tables(session)) {
        return;
    }
    const rollout::Plan plan = rollout::read_plan(session);
    const std::set<std::string> columns = read_pour_columns(session);
    const auto exists = [&columns](const std::string& name) {
        return columns.contains(lower_case(name));
    };
    const auto is_gone = [&](std::string_view name) {
        return !columns.empty() && take_prefix(name, "pours.") && !exists(std::string(name));
    };
    for (const revision::Revision& file : files.revisions.lineage.revisions()) {
        const auto added = rollout::added_columns(file.upgrade);
        if (rollout::has_central_revision(session, plan, files, file.requires_central) ||
            (!added.empty() && std::ranges::all_of(added, exists))) {
            state.applied.insert(file.requires_central);
        }
        if (std::ranges::all_of(retired_names(file), is_gone)) {
            state.dropped.insert(file.id);
        }
    }
}

void refuse_unapplied_files(pg::Session& session, const rollout::Publication& files) {
    const revision::LineageSet built_in =
        revision::load_lineages({std::nullopt, revision::LineageName::app});
    std::vector<std::string> heads = revision::Ledger(session).heads(revision::LineageName::app);
    heads.insert(heads.end(), files.assume_applied.begin(), files.assume_applied.end());
    std::erase_if(heads, [&files](const std::string& id) { return files.app.find(id) == nullptr; });
    const revision::IdSet applied = files.app.with_ancestors(heads);
    for (const revision::Revision& file : files.app.revisions()) {
        if (!applied.contains(file.id) && built_in.front().lineage.find(file.id) == nullptr) {
            throw Error(
                ErrorKind::refused,
                "keeps_alembic",
                fmt::format(
                    "the bar's own Alembic migrates this database, so nothing would apply {}",
                    file.file
                ),
                fmt::format(
                    "put its SQL into `alembic revision --rev-id {0}`, and delete the folder app. "
                    "If Alembic is past it, add --assume-applied {0}",
                    file.id
                )
            );
        }
    }
}

std::string sync_column_rules(pg::Session& session, const rollout::Publication& files) {
    const std::set<std::string> columns = read_pour_columns(session);
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    std::string text;
    for (const revision::Revision& file : files.revisions.lineage.revisions()) {
        const auto written = revision::comment_values(file, "Added Column");
        for (const std::string& name : rollout::added_columns(file.upgrade)) {
            const std::string column = lower_case(name);
            const auto own = std::ranges::find_if(written, [&name](std::string_view line) {
                return trimmed(line.substr(0, line.find('='))) == name;
            });
            const bar::StoredRules rule =
                bar::column_rule(column, own == written.end() ? name : *own);
            const bool is_copied =
                rules.added_columns.contains(column) || rules.read_values.contains(name);
            if (!columns.contains(column)) {
                const pg::Result deleted =
                    session.query("DELETE FROM tapline.settling_rules WHERE name = $1", rule.name);
                text += deleted.affected() > 0
                            ? fmt::format("deleted the rule that filled {}\n", column)
                            : "";
            } else if (own != written.end() || (!is_copied && !file.requires_central.empty())) {
                const pg::Result stored = session.query(store_rule_sql, rule.name, rule.body);
                text += stored.affected() > 0
                            ? fmt::format("stored the rule that fills {}\n", column)
                            : "";
            }
        }
    }
    bar::forget_rules();
    return text;
}

}  // namespace tapline::deploy
