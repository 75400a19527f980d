#include "central/schema/autogenerate/stages.hpp"

#include <algorithm>

#include "central/schema/autogenerate/comment.hpp"
#include "central/schema/autogenerate/ddl/object_sql.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/compare.hpp"

namespace tapline::draft {

namespace {

/// Adds the new values to each enum that keeps its old values in their order.
Schema with_added_values(Schema schema, const Schema& head, const Schema& wanted) {
    for (auto& [name, object] : schema.objects) {
        if (head.value(name, "kind") != "enum" || wanted.value(name, "values").empty()) {
            continue;
        }
        const std::vector<std::string> old = split_list(head.value(name, "values"));
        std::vector<std::string> kept = split_list(wanted.value(name, "values"));
        std::erase_if(kept, [&](const std::string& value) {
            return !std::ranges::contains(old, value);
        });
        if (kept == old) {
            object.attributes["values"] = wanted.value(name, "values");
        }
    }
    return schema;
}

/// What CREATE INDEX sets without further statements.
catalog::Attributes as_first_built(catalog::Attributes index) {
    std::erase_if(index, [](const auto& each) {
        return each.first != "definition" && each.first != "tablespace";
    });
    return index;
}

/// Chooses the work that can wait until after the main stage, and derives the schemas in between.
class Deferral {
  public:
    Deferral(const Schema& from, const Schema& to) : changes_(from, to) {
        for (const Node& node : changes_.created) {
            new_names_.insert(claimed_name(node));
            links_tables_ = links_tables_ || node.kind == Kind::table_link;
        }
        for (const Node& node : changes_.dropped) {
            if (can_drop_later(node)) {
                late_drops_.insert(node);
                continue;
            }
            freed_names_.insert(claimed_name(node));
            if (from.is_unique(node.object)) {
                losing_keys_.insert(from.at(node.object).of);
            }
        }
        for (const Node& node : changes_.created) {
            if (can_build_later(node)) {
                late_indexes_.insert(node);
                const Nodes& references = changes_.new_graph.at(node).dependents;
                late_references_.insert(references.begin(), references.end());
            }
        }
    }

    [[nodiscard]] Schema before_validation() const {
        Schema schema = changes_.to;
        for (const auto& [node, vertex] : changes_.new_graph) {
            if (can_validate_later(node)) {
                schema.objects.at(node.object).attributes["definition"] += " NOT VALID";
            }
        }
        return schema;
    }

    [[nodiscard]] Schema before_keys(Schema schema) const {
        for (const Node& reference : late_references_) {
            schema.objects.erase(reference.object);
        }
        for (const Node& node : late_indexes_) {
            const ObjectId name("index " + claimed_name(node));
            catalog::Object index = schema.at(node.object);
            index.attributes = as_first_built(
                name == node.object ? index.attributes : key_index(schema, node.object).value()
            );
            schema.objects.erase(node.object);
            schema.objects[name] = index;
            schema.dependencies[name] = schema.dependencies[node.object];
        }
        return schema;
    }

    [[nodiscard]] Schema before_indexes(Schema schema) const {
        for (const Node& node : late_indexes_) {
            schema.objects.erase(ObjectId("index " + claimed_name(node)));
        }
        for (const Node& node : late_drops_) {
            schema.objects[node.object] = changes_.from.at(node.object);
            schema.dependencies.erase(node.object);
            for (const Node& needed : changes_.old_graph.at(node).needs) {
                schema.dependencies[node.object].insert(needed.object);
            }
        }
        return schema;
    }

  private:
    [[nodiscard]] bool stays(const ObjectId& table) const {
        return changes_.to.has(table) && !changes_.created.contains(node_of(changes_.to, table));
    }

    [[nodiscard]] bool allows_concurrently(const Schema& schema, const Node& node) const {
        const catalog::Object& index = schema.at(node.object);
        const Node link{Kind::table_link, index.of};
        return node.kind == Kind::index && index.follows.empty() && stays(index.of) &&
               !schema.is_partitioned(index.of) && !changes_.created.contains(link) &&
               !changes_.dropped.contains(link);
    }

    [[nodiscard]] bool can_drop_later(const Node& node) const {
        const catalog::Attributes& index = changes_.from.at(node.object).attributes;
        if (!allows_concurrently(changes_.from, node) || node.object.kind() != "index" ||
            changes_.is_disturbed(node) || !changes_.old_graph.at(node).dependents.empty() ||
            index != as_first_built(index)) {
            return false;
        }
        return !new_names_.contains(claimed_name(node)) ||
               (allows_concurrently(changes_.to, node) && !changes_.from.is_unique(node.object) &&
                !changes_.to.is_unique(node.object));
    }

    /// A key that replaces another is built in the same transaction, so no duplicate can get in.
    [[nodiscard]] bool can_build_later(const Node& node) const {
        const Schema& to = changes_.to;
        if (!allows_concurrently(to, node) || freed_names_.contains(claimed_name(node)) ||
            (to.is_unique(node.object) && losing_keys_.contains(to.at(node.object).of)) ||
            (node.object.kind() != "index" && !key_index(to, node.object))) {
            return false;
        }
        return std::ranges::all_of(
            changes_.new_graph.at(node).dependents,
            [this](const Node& dependent) {
                return dependent.kind == Kind::foreign_key && !changes_.from.has(dependent.object);
            }
        );
    }

    [[nodiscard]] bool can_validate_later(const Node& node) const {
        if (node.kind != Kind::check && node.kind != Kind::foreign_key) {
            return false;
        }
        const ObjectId& table = changes_.to.at(node.object).of;
        const std::string definition = changes_.to.value(node.object, "definition");
        const bool is_validated =
            changes_.created.contains(node) ||
            changes_.from.value(node.object, "definition").ends_with(" NOT VALID");
        if (!is_validated || definition.ends_with(" NOT VALID") ||
            definition.ends_with(" NOT ENFORCED") || table.kind() != "table") {
            return false;
        }
        if (node.kind == Kind::foreign_key) {
            return !changes_.to.is_partitioned(table) &&
                   (stays(table) || late_references_.contains(node));
        }
        // Tables can be linked only if their checks are equally valid.
        const Nodes& parts = changes_.new_graph.at({Kind::table, table}).dependents;
        return stays(table) &&
               !(links_tables_ && std::ranges::count(parts, Kind::table_link, &Node::kind) > 0);
    }

    Changes changes_;
    bool links_tables_ = false;
    std::set<std::string> new_names_;
    std::set<std::string> freed_names_;
    ObjectIds losing_keys_;
    Nodes late_drops_;
    Nodes late_indexes_;
    Nodes late_references_;
};

StagePlan plan_stage(
    Stage stage, const Schema& before, const Schema& after, const lint::Catalog& known
) {
    StagePlan result{
        stage,
        {after, stage == Stage::main || stage == Stage::keys},
        {before, stage != Stage::indexes}};
    if (stage == Stage::main || catalog::distance(before, after) > 0) {
        result.upgrade.steps = plan(before, after, {!result.upgrade.transactional, &known});
        result.downgrade.steps = plan(after, before, {!result.downgrade.transactional});
    }
    return result;
}

}  // namespace

std::string_view to_string(Stage stage) noexcept {
    constexpr std::string_view names[] = {"values", "main", "indexes", "keys", "validation"};
    return names[static_cast<int>(stage)];
}

Chain plan_chain(
    const Schema& head, const Renamed& renamed, const Schema& wanted, const lint::Catalog& known
) {
    const Schema after_values = with_added_values(head, head, wanted);
    const Schema after_renames = with_added_values(renamed.schema, head, wanted);
    const Deferral deferral(after_renames, wanted);
    const Schema after_keys = deferral.before_validation();
    const Schema after_indexes = deferral.before_keys(after_keys);
    const Schema after_main = deferral.before_indexes(after_indexes);

    Chain chain;
    chain.push_back(plan_stage(Stage::values, head, after_values, known));
    StagePlan& main = chain.emplace_back(plan_stage(Stage::main, after_renames, after_main, known));
    main.downgrade.target = after_values;
    for (auto rename = renamed.renames.rbegin(); rename != renamed.renames.rend(); ++rename) {
        main.upgrade.steps.insert(main.upgrade.steps.begin(), rename->step);
        main.downgrade.steps.emplace_back(rename->step).sql = rename->undo_sql;
    }
    // No candidate of an ambiguous rename is dropped or created until the author has chosen.
    for (const Rename& rename : renamed.renames) {
        for (Step& step : main.upgrade.steps) {
            if (rename.tied.contains(step.object) || rename.tied.contains(step.renamed_to)) {
                step.uses.insert(rename.step.object);
            }
        }
    }
    chain.push_back(plan_stage(Stage::indexes, after_main, after_indexes, known));
    chain.push_back(plan_stage(Stage::keys, after_indexes, after_keys, known));
    chain.push_back(plan_stage(Stage::validation, after_keys, wanted, known));
    std::erase_if(chain, [](const StagePlan& stage) {
        return stage.upgrade.steps.empty() &&
               catalog::distance(stage.downgrade.target, stage.upgrade.target) == 0;
    });
    for (StagePlan& stage : chain) {
        for (Step& step : stage.downgrade.steps) {
            // A downgrade leaves no choice, but its reader should know that values can change.
            if (step.action == Action::alter && step.renamed_to.empty() && !step.decision.empty()) {
                step.sql.insert(0, wrapped(plain("Warning: " + step.decision)));
            }
            step.decision.clear();
        }
    }
    return chain;
}

}  // namespace tapline::draft
