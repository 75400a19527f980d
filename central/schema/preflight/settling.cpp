#include "central/schema/preflight/settling.hpp"

#include <algorithm>
#include <expected>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "central/schema/revision/rules_table.hpp"
#include "common/error.hpp"

namespace tapline::preflight {

namespace {

/// Our own tables come with the change, or are there.
bool will_settle(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const std::vector<revision::PartStep>& steps
) {
    for (std::size_t i = 0; i < set.size(); ++i) {
        const bool comes = std::ranges::count(steps, i, &revision::PartStep::part) > 0;
        if (set[i].name == revision::LineageName::tapline && (comes || !heads[i].empty())) {
            return true;
        }
    }
    return false;
}

/// "pours.pour_id" -> whether an INSERT has to give it a value.
std::map<std::string, bool> columns_of(const lint::Catalog& catalog) {
    std::map<std::string, bool> columns;
    for (const auto& [name, relation] : catalog.relations) {
        for (const lint::Column& column : relation.columns) {
            columns[fmt::format("{}.{}", name, column.name)] =
                column.not_null && !column.has_default;
        }
    }
    return columns;
}

}  // namespace

void refuse_without_rules(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const std::vector<revision::PartStep>& steps
) {
    if (!will_settle(set, heads, steps)) {
        return;
    }
    lint::Catalog catalog = catalog_at(set, heads);
    const auto before = columns_of(catalog);
    for (const revision::PartStep& step : steps) {
        const revision::Revision& revision = set[step.part].lineage.at(step.step.id);
        if (!revision::rules_table_sql(revision.upgrade).empty() &&
            set[step.part].name == revision::LineageName::app) {
            return;
        }
        lint::apply(catalog, revision.upgrade, revision.file);
        catalog.mark_in_use();
    }
    const auto after = columns_of(catalog);
    // The live tables may have more than their revisions; the steps change what they name.
    bar::Situation there = bar::inspect_schema(session);
    for (const auto& [column, needed] : before) {
        if (!after.contains(column)) {
            there.schema.columns.erase(column);
            there.schema.columns.erase("public." + column);  // rules may name it either way
        }
    }
    for (const auto& [column, needed] : after) {
        const auto old = before.find(column);
        if (old == before.end() || old->second != needed) {
            there.schema.columns[column] = needed;
        }
    }
    // A required column that only the backend fills doesn't stop a change that alters no columns of
    // the bar.
    const bool alters_bar = std::ranges::any_of(steps, [&set](const revision::PartStep& step) {
        return set[step.part].name == revision::LineageName::app;
    });
    auto fit = alters_bar ? bar::fitting(there.rules, there.schema)
                          : bar::usable(there.rules, there.schema);
    if (fit) {
        // `Needs` names only the columns that tell one schema from another.
        const sql::Write target = bar::pour_insert(**fit);
        for (const std::string& column : target.columns) {
            const std::string name = target.table.text() + "." + column;
            if (before.contains(name) && !after.contains(name)) {
                fit = std::unexpected(
                    fmt::format("the settling rules write to {}, which would no longer exist", name)
                );
            }
        }
    }
    if (!fit) {
        throw Error(
            ErrorKind::refused,
            "no_rules",
            fmt::format("after this change no pour could be settled: {}", fit.error()),
            "nothing was planned; docs/reference/settling.md explains how a revision brings its "
            "own rules"
        );
    }
}

}  // namespace tapline::preflight
