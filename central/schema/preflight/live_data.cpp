#include "central/schema/preflight/live_data.hpp"

#include <algorithm>

#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/catalog/accepted_rules.hpp"
#include "central/schema/catalog/replay.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "central/schema/revision/scratch_run.hpp"

namespace tapline::preflight {

namespace {

LiveDataUse use_of(const std::string& statement) {
    const sql::Tree tree = sql::Tree::parse(sql::bind_keys(statement));
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    if (!node || node.is("DoStmt") || node.is("CallStmt") || node.is("SelectStmt")) {
        return LiveDataUse::any;
    }
    // An UPDATE or DELETE finds no row that it could fail on.
    const bool inserts = node.is("InsertStmt") || node.is("MergeStmt");
    return inserts && sql::table_name(node["relation"]).schema != "tapline" ? LiveDataUse::writes
                                                                            : LiveDataUse::none;
}

}  // namespace

LiveDataUse possible_live_data_use(
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const catalog::AcceptedDifferences& accepted
) {
    const bool has_accepted = std::ranges::any_of(accepted, [](const auto& entry) {
        return !catalog::is_rule_name(entry.first);
    });
    LiveDataUse use = LiveDataUse::none;
    for (const revision::PartStep& step : steps) {
        if (set[step.part].name != revision::LineageName::app) {
            continue;
        }
        for (const auto& statement : set[step.part].lineage.at(step.step.id).upgrade.statements) {
            use = has_accepted ? LiveDataUse::any : std::max(use, use_of(statement.text));
        }
    }
    return use;
}

std::optional<revision::Notice> find_unreplayable_statement(
    const revision::LineageSet& set,
    const revision::AppliedHeads& before,
    const std::vector<revision::PartStep>& steps,
    const pg::ConnectOptions& connect
) {
    const revision::AppliedHeads heads = [&] {
        pg::Session session(connect);
        return catalog::heads_for_bar_schema(
            set, heads_after(before, steps), revision::has_own_tables(session)
        );
    }();
    std::optional<revision::Notice> first;
    const auto note = [&](const revision::Notice& notice) {
        const auto has_it = [&](const revision::PartStep& step) {
            return set[step.part].lineage.at(step.step.id).file == notice.file;
        };
        if (!first && notice.severity == revision::failed_write_severity &&
            std::ranges::any_of(steps, has_it)) {
            first = notice;
        }
    };
    try {
        std::ignore = catalog::replay_revisions(set, heads, connect, note);
    } catch (const catalog::ReplayError& error) {
        note(error.statement());
    } catch (const Error& error) {
        // The rehearsal reports what is wrong with the revisions or with the scratch server.
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
    }
    return first;
}

revision::AppliedHeads heads_after(
    revision::AppliedHeads heads, const std::vector<revision::PartStep>& steps
) {
    for (const revision::PartStep& step : steps) {
        heads[step.part] = step.step.heads_after;
    }
    return heads;
}

}  // namespace tapline::preflight
