#include "central/schema/autogenerate/repair.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/autogenerate/comment.hpp"
#include "central/schema/autogenerate/model/mentions.hpp"
#include "central/schema/autogenerate/proposals.hpp"

namespace tapline::draft {

namespace {

bool only_adds(const Step& step, Stage stage) {
    if (step.action != Action::alter) {
        return step.action == Action::create;
    }
    const sql::Tree tree = sql::Tree::parse(step.sql);
    bool adds = !tree.problem();
    for (const sql::Node statement : tree.statements()) {
        adds = adds && (statement["is_grant"].flag() || !statement["comment"].text().empty());
    }
    return adds || stage != Stage::main;
}

std::string repair_decision(
    const Step& step, Stage stage, const Schema& live, const Schema& wanted
) {
    if (!step.renamed_to.empty()) {
        return fmt::format(
            "the revisions have {} instead: decide whether this is a rename", step.renamed_to
        );
    }
    const catalog::Attributes& attributes = wanted.at(step.object).attributes;
    if (step.kind == Kind::column && step.action == Action::create &&
        attributes.contains("not null") && !attributes.contains("default")) {
        return "the column is NOT NULL: decide which value the existing rows get";
    }
    const bool replaces_default =
        step.kind == Kind::default_link && !live.value(step.object, "default").empty();
    if (only_adds(step, stage) && !replaces_default) {
        return {};
    }
    return wanted.has(step.object)
               ? "this changes the object: check that it suits all clients"
               : "the revisions don't have it: check that nothing still uses it";
}

}  // namespace

std::vector<Item> repair_items(
    const std::vector<catalog::Finding>& findings, catalog::Catalog expected, catalog::Catalog live
) {
    drop_own_objects(expected.objects);
    drop_own_objects(live.objects);
    ObjectIds reported;
    for (const catalog::Finding& finding : findings) {
        reported.insert(finding.object);
    }
    // Accepted differences aren't among the findings, and stay as they are.
    catalog::Catalog repaired = live;
    take_over(repaired.objects, expected.objects, reported);
    const Schema from = with_estimated_dependencies(std::move(live));
    const Schema to = with_estimated_dependencies(std::move(repaired));
    Chain chain = plan_chain(from, assume_renames(from, to), to, {});
    for (StagePlan& stage : chain) {
        for (Step& step : stage.upgrade.steps) {
            if (step.decision.empty()) {
                step.decision = repair_decision(step, stage.stage, from, to);
            }
        }
    }
    const OpenSteps open(chain, Consent::given);
    std::vector<Item> items;
    for (const StagePlan& stage : chain) {
        for (const Step& step : stage.upgrade.steps) {
            items.push_back(
                {step.object,
                 step.sql,
                 open.reason(step, revision::Direction::upgrade),
                 step.renamed_to}
            );
            if (!step.renamed_to.empty() && step.renamed_to != step.object) {
                items.push_back(
                    {step.renamed_to,
                     "",
                     fmt::format(
                         "see {}, which may be the same object under another name", step.object
                     )}
                );
            }
        }
    }
    return items;
}

std::string script_of(const std::vector<Item>& items) {
    std::string sql;
    for (const Item& item : items) {
        sql += item.proposed() ? proposal(item.object, item.decide, item.up) : item.up + "\n";
    }
    return sql;
}

}  // namespace tapline::draft
