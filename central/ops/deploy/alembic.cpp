#include "central/ops/deploy/alembic.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/rollout/removals.hpp"
#include "central/ingest/rollout/store.hpp"
#include "central/ops/deploy/store.hpp"
#include "central/schema/revision/ledger.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

constexpr std::string_view store_rule_sql = R"sql(
INSERT INTO tapline.settling_rules (name, body) VALUES ($1, $2)
ON CONFLICT (name) DO UPDATE SET body = excluded.body
)sql";

/// The columns of the bar's table of pours. It is empty while no rules fit.
std::set<std::string> read_pour_columns(pg::Session& session) {
    const bar::Situation situation = bar::inspect_schema(session);
    const auto fit = bar::usable(situation.rules, situation.schema);
    std::set<std::string> columns;
    if (fit) {
        const std::string prefix = bar::find_pour_insert(**fit).table.text() + ".";
        for (const auto& [name, type] : situation.schema.types) {
            if (std::string_view column = name; take_prefix(column, prefix)) {
                columns.emplace(column);
            }
        }
    }
    return columns;
}

struct WantedRule {
    std::string line;         ///< what follows `Added Column:`
    std::size_t index = 0;    ///< of its journal revision
    bool is_written = false;  ///< otherwise it follows from an ADD COLUMN
};

/// The newest rule for each column, of the journal revisions before `end`.
std::map<std::string, WantedRule> wanted_rules(const rollout::Publication& files, std::size_t end) {
    std::map<std::string, WantedRule> rules;
    for (std::size_t i = 0; i < end; ++i) {
        const revision::Revision& file = files.revisions.lineage.revisions()[i];
        for (const std::string& name : file.requires_central.empty()
                                           ? std::vector<std::string>()
                                           : rollout::added_columns(file.upgrade)) {
            rules[lower_case(name)] = {name, i};
        }
        for (const std::string& line : revision::comment_values(file, "Added Column")) {
            rules[lower_case(trimmed(std::string_view(line).substr(0, line.find('='))))] = {
                line, i, true};
        }
    }
    return rules;
}

/// Returns the rule's SQL, after PostgreSQL has checked it.
std::string checked_expression(
    pg::Session& session,
    const std::string& column,
    const WantedRule& wanted,
    const rollout::Publication& files
) {
    const std::string& file = files.revisions.lineage.revisions()[wanted.index].file;
    const pg::Transaction rolled_back(session);
    bar::Rules rules = *bar::use_rules(session).rules;
    bar::read_added_column(rules, wanted.line, file);
    try {
        session.query("EXPLAIN " + bar::copy_columns_sql(rules, {column}, false), "{}", "{}", "{}");
    } catch (const Error& error) {
        // A role that may only read can still run a dry run.
        if (error.sqlstate() != pg::sqlstate::insufficient_privilege) {
            throw Error(
                ErrorKind::refused,
                "bad_rules",
                fmt::format(
                    "PostgreSQL refuses the rule for {} in {}: {}",
                    printable(column),
                    file,
                    error.what()
                ),
                "it wasn't stored; correct its line `-- Added Column:`, and deploy again"
            );
        }
    }
    return rules.added_columns.at(column);
}

}  // namespace

void read_alembic_progress(pg::Session& session, const rollout::Publication& files, State& state) {
    if (!has_rollouts(session)) {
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

void check_column_rules(
    pg::Session& session, const rollout::Publication& files, std::size_t first
) {
    const std::set<std::string> columns = read_pour_columns(session);
    for (const auto& [column, wanted] : wanted_rules(files, files.count)) {
        if (wanted.index >= first && columns.contains(column)) {
            std::ignore = checked_expression(session, column, wanted, files);
        }
    }
}

std::string sync_column_rules(
    pg::Session& session, const rollout::Publication& files, std::size_t first, std::size_t end
) {
    const std::set<std::string> columns = read_pour_columns(session);
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    std::string text;
    for (const std::string& column : rules.missing_columns) {
        const pg::Result deleted = session.query(
            "DELETE FROM tapline.settling_rules WHERE name = $1", bar::column_rule(column, "").name
        );
        text += deleted.affected() > 0
                    ? fmt::format("deleted the rule that filled {}\n", printable(column))
                    : "";
    }
    for (const auto& [column, wanted] : wanted_rules(files, end)) {
        const auto stored = rules.added_columns.find(column);
        const bool is_copied =
            stored != rules.added_columns.end() || rules.read_values.contains(column);
        if (!columns.contains(column) || (is_copied && !wanted.is_written)) {
            continue;
        }
        const std::string expression = checked_expression(session, column, wanted, files);
        if (stored != rules.added_columns.end() && stored->second == expression) {
            continue;
        }
        if (is_copied && wanted.index < first) {
            text += fmt::format(
                "note: {} has another rule than its file. To change it, write that line in a new "
                "journal revision\n",
                printable(column)
            );
            continue;
        }
        const bar::StoredRules rule = bar::column_rule(column, wanted.line);
        session.query(store_rule_sql, rule.name, rule.body);
        text += fmt::format("stored the rule that fills {}\n", printable(column));
    }
    bar::forget_rules();
    return text;
}

}  // namespace tapline::deploy
