#include "central/schema/autogenerate/plan.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/contents.hpp"
#include "central/schema/autogenerate/ddl/object_sql.hpp"
#include "central/schema/autogenerate/model/links.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/revision/file.hpp"

namespace tapline::draft {

namespace {

std::string table_rebuild_decision(const Changes& changes, const ObjectId& table) {
    std::string text =
        "ALTER TABLE can't make this change, so the table is recreated and its rows are copied in "
        "one transaction";
    for (const ObjectId& column : changes.from.columns_of(table)) {
        const std::string loss =
            changes.to.has(column)
                ? data_loss(changes.to, column, changes.from.at(column).attributes)
                : "its data is deleted";
        text += loss.empty() ? "" : fmt::format("; column {}: {}", column.part(), loss);
    }
    return text;
}

bool rows_move_to_parent(const Changes& changes, const ObjectId& table) {
    if (changes.from.value(table, "partition of").empty()) {
        return false;
    }
    const ObjectId parent = changes.from.parents_of(table).at(0);
    return changes.to.has(parent) ? changes.created.contains({Kind::table, parent})
                                  : rows_move_to_parent(changes, parent);
}

std::string decision_for(const Changes& changes, const Task& task) {
    const ObjectId& object = task.node.object;
    const Kind kind = task.node.kind;
    if (task.action == Action::create || task.node.is_link() || object.kind() == "foreign table") {
        return {};
    }
    const catalog::Attributes& old = changes.from.at(object).attributes;
    if (changes.to.has(object)) {
        return kind == Kind::table && task.action == Action::drop
                   ? table_rebuild_decision(changes, object)
                   : data_loss(changes.to, object, old);
    }
    if (kind == Kind::sequence) {
        return "it isn't in the wanted schema, but dropping it loses its position";
    }
    if ((kind != Kind::table && kind != Kind::column) || old.contains("generated") ||
        rows_move_to_parent(changes, object)) {
        return {};
    }
    return fmt::format(
        "it isn't in the wanted schema, but dropping it deletes its data ({}), which the downgrade "
        "can't restore",
        kind == Kind::table ? "all rows" : "its value in every row"
    );
}

/// A detached partition keeps its copies of the parent's foreign keys, which the catalog hides.
std::string copied_keys_drop_sql(const Changes& changes, const Node& link) {
    std::string sql;
    if (link.kind != Kind::table_link || changes.dropped.contains({Kind::table, link.object})) {
        return sql;
    }
    for (ObjectId table = link.object; !changes.from.value(table, "partition of").empty();) {
        table = changes.from.parents_of(table).at(0);
        for (const auto& [key, vertex] : changes.old_graph) {
            if (key.kind == Kind::foreign_key && changes.from.at(key.object).of == table &&
                !changes.dropped.contains(key)) {
                sql += fmt::format(
                    "\nALTER TABLE {} DROP CONSTRAINT IF EXISTS {};",
                    link.object.sql(),
                    identifier(key.object.part())
                );
            }
        }
    }
    return sql;
}

/// A partitioned index needs CASCADE if one of its partitions backs a constraint. All its other
/// dependents have been dropped by then.
std::string task_drop_sql(const Schema& schema, const Task& task) {
    std::string sql = drop_sql(schema, task.node.object);
    const bool has_constraints = std::ranges::any_of(task.members, [](const Node& member) {
        return member.object.part_kind() == "constraint";
    });
    if (has_constraints && task.node.object.kind() == "index") {
        sql.insert(sql.rfind(';'), " CASCADE");
    }
    return sql;
}

class Planner {
  public:
    Planner(const Schema& from, const Schema& to, const PlanOptions& options)
        : changes_(from, to, options.non_transactional), options_(options) {}

    Steps run() {
        find_promoted_indexes();
        for (const Task& task : ordered_tasks(changes_)) {
            if (needs_sql(task)) {
                steps_.push_back(step_of(task));
            }
        }
        keep_contents();
        if (options_.non_transactional) {
            // An old index serves queries until the new ones are ready.
            std::stable_partition(steps_.begin(), steps_.end(), [this](const Step& step) {
                return changes_.to.has(step.object);
            });
        }
        return std::move(steps_);
    }

  private:
    /// A new key takes over an equal index of its name, instead of building it again.
    void find_promoted_indexes() {
        for (const Node& key : changes_.created) {
            const Node index{Kind::index, ObjectId("index " + claimed_name(key))};
            if (key.kind == Kind::index && key != index && changes_.dropped.contains(index) &&
                !changes_.is_disturbed(index) &&
                key_index(changes_.to, key.object) == changes_.from.at(index.object).attributes) {
                promoted_.insert({key, index});
            }
        }
    }

    [[nodiscard]] bool needs_sql(const Task& task) const {
        const Node& node = task.node;
        if (task.action == Action::alter) {
            return !changes_.altered.at(node).empty();
        }
        const bool drops = task.action == Action::drop;
        const bool is_cloned_trigger =
            node.kind == Kind::part &&
            !(drops ? changes_.from : changes_.to).at(node.object).follows.empty();
        return !is_cloned_trigger &&
               !(drops && (node.kind == Kind::index_link || promoted_.contains(node)));
    }

    [[nodiscard]] bool is_blocked(const std::string& sql) const {
        if (options_.known == nullptr || sql.find('\r') != std::string::npos) {
            return false;
        }
        lint::Catalog known = *options_.known;
        const revision::Section section = revision::parse_plain(
            {"draft.sql", sql}, revision::Dialect::postgres, revision::TransactionControl::refuse
        );
        return lint::lint_section(known, section, {"draft.sql"}).blocks();
    }

    [[nodiscard]] std::string creation_sql(const Task& task) const {
        const Schema& to = changes_.to;
        const ObjectId& object = task.node.object;
        ObjectIds inlined;
        for (const Node& member : task.members) {
            const bool is_inherited =
                !to.at(member.object).follows.empty() && !to.value(object, "inherits").empty();
            if (member.kind == Kind::default_link ||
                ((member.kind == Kind::check || member.kind == Kind::index) && !is_inherited)) {
                inlined.insert(member.object);
            }
        }
        return create_sql(to, object, inlined);
    }

    /// Sets a new nullable column's default separately if that avoids a rewrite.
    void defer_default(const Task& task, Step& step) const {
        const Schema& to = changes_.to;
        const Node link{Kind::default_link, step.object};
        if (step.kind != Kind::column || step.action != Action::create ||
            !task.members.contains(link) || !to.value(step.object, "not null").empty() ||
            !is_blocked(step.sql)) {
            return;
        }
        step.sql = fmt::format(
            "-- Existing rows stay NULL, because filling them would rewrite the table.\n{}\n{}",
            create_sql(to, step.object),
            link_sql(to, link)
        );
        step.note = fmt::format(
            "{} stays NULL in existing rows, because its default would rewrite the table: backfill "
            "it if they need a value",
            step.object
        );
    }

    [[nodiscard]] std::string sql_of(const Task& task) const {
        const Node& node = task.node;
        if (task.action == Action::alter) {
            return changes_.altered.at(node);
        }
        if (node.is_link()) {
            return task.action == Action::drop
                       ? unlink_sql(changes_.from, node) + copied_keys_drop_sql(changes_, node)
                       : link_sql(changes_.to, node);
        }
        if (task.action == Action::drop) {
            return changes_.parked.contains(node) ? park_sql(changes_.from, node.object)
                                                  : task_drop_sql(changes_.from, task);
        }
        return promoted_.contains(node) ? key_using_index_sql(changes_.to, node.object)
                                        : creation_sql(task);
    }

    [[nodiscard]] Step step_of(const Task& task) const {
        Step step{
            task.node.object,
            task.node.kind,
            task.action,
            sql_of(task),
            decision_for(changes_, task)};
        step.waits_for = task.waits_for;
        const bool drops = task.action == Action::drop;
        defer_default(task, step);
        step.problem = drops ? moved_field_problem(changes_, task.node) : "";
        // A drop works whether or not the object's parts exist.
        for (const Node& member : drops ? Nodes{task.node} : task.members) {
            for (const Node& needed :
                 (drops ? changes_.old_graph : changes_.new_graph).at(member).needs) {
                step.uses.insert(
                    {needed.object, (drops ? changes_.from : changes_.to).at(needed.object).of}
                );
            }
        }
        if (step.sql.empty()) {
            step.problem = fmt::format(
                "drafts can't {} this kind of object: write the SQL by hand",
                drops ? "drop" : "create"
            );
        } else if (step.sql.find('\r') != std::string::npos) {
            step.problem =
                "its definition contains a carriage return, which a revision file can't store: "
                "write the SQL by hand";
            step.sql.clear();
        } else if (options_.non_transactional && step.kind == Kind::index) {
            step.sql.insert(step.sql.find(' ', find_keyword(step.sql, "INDEX")), " CONCURRENTLY");
        }
        return step;
    }

    void keep_contents() {
        Steps saves;
        Steps restores;
        for (const Node& node : changes_.created) {
            const ContentsSql sql = contents_sql(changes_, node, saves.size() + 1);
            if (!sql.save.empty()) {
                saves.push_back({node.object, Kind::contents, Action::drop, sql.save});
            }
            if (!sql.restore.empty()) {
                // A sequence's position may be computed from restored rows.
                restores.insert(
                    node.kind == Kind::table ? restores.begin() : restores.end(),
                    {node.object, Kind::contents, Action::create, sql.restore}
                );
            }
            const ContentsSql triggers = history_triggers_sql(changes_, node, saves.size() + 1);
            if (!triggers.save.empty()) {
                saves.push_back({node.object, Kind::contents, Action::drop, triggers.save});
                steps_.push_back({node.object, Kind::contents, Action::create, triggers.restore});
            }
        }
        const auto last = std::find_if(steps_.rbegin(), steps_.rend(), [](const Step& step) {
            constexpr Kind storage[] = {
                Kind::sequence, Kind::table, Kind::column, Kind::identity, Kind::table_link};
            return step.action != Action::drop && std::ranges::contains(storage, step.kind);
        });
        steps_.insert(last.base(), restores.begin(), restores.end());
        steps_.insert(steps_.begin(), saves.begin(), saves.end());
    }

    Changes changes_;
    PlanOptions options_;
    Nodes promoted_;
    Steps steps_;
};

}  // namespace

Steps plan(const Schema& from, const Schema& to, const PlanOptions& options) {
    return Planner(from, to, options).run();
}

}  // namespace tapline::draft
