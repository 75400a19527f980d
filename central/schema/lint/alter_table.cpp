// ALTER TABLE, INDEX, VIEW, SEQUENCE, TYPE: one row per sub-command, with the lock that it takes
// (AlterTableGetLockLevel of PostgreSQL 15, checked on a server by lint_locks_pgtest).
#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

using CommandRule = void (*)(Statement&, const std::string& table, Node command);

void nothing(Statement&, const std::string&, Node) {}

void add_constraint(Statement& s, const std::string& table, Node command) {
    judge_add_constraint(s, table, command["def"]);
}

void validate_constraint(Statement& s, const std::string& table, Node command) {
    judge_validate_constraint(s, table, command["name"].text());
}

void drop_constraint(Statement& s, const std::string& table, Node command) {
    judge_drop_constraint(s, table, command["name"].text());
}

void rewrite(Statement& s, const std::string& table, Node command) {
    // On a partitioned table these subcommands only affect later partitions.
    const Relation* const relation = s.catalog.relation(table);
    if (!s.catalog.existing(table) || (relation != nullptr && !relation->partition_key.empty())) {
        return;
    }
    s.find(
        Hazard::table_rewrite,
        "table " + table,
        command["subtype"].text() == "AT_SetTableSpace"
            ? "every row is copied to the other tablespace while nobody can use the table"
            : "every row is written again while nobody can use the table",
        "fill a new table in batches, then switch the clients to it"
    );
    s.grows_with("table " + table);
}

void set_logged(Statement& s, const std::string& table, Node command) {
    Relation* const relation = s.catalog.relation(table);
    const bool unlogged = command["subtype"].text() == "AT_SetUnLogged";
    if (relation == nullptr || relation->unlogged != unlogged) {
        rewrite(s, table, command);
    }
    if (relation != nullptr) {
        relation->unlogged = unlogged;
    }
}

void set_access_method(Statement& s, const std::string& table, Node command) {
    Relation* const relation = s.catalog.relation(table);
    const std::string method = command["name"] ? command["name"].text() : "heap";
    if (relation == nullptr || relation->access_method != method) {
        rewrite(s, table, command);
    }
    if (relation != nullptr) {
        relation->access_method = method;
    }
}

void change_inheritance(Statement& s, const std::string& table, Node command) {
    const std::string parent = relation_name(command["def"]);
    Relation& child = s.catalog.assume_relation(table);
    if (command["subtype"].text() == "AT_AddInherit") {
        s.lock(parent, Lock::share_update_exclusive, true);
        child.inherits.insert(parent);
    } else {
        child.inherits.erase(parent);
    }
}

void silence_trigger(Statement& s, const std::string& table, Node command) {
    const std::string name = command["name"].text();
    const bool fresh =
        s.catalog.fresh_objects.contains(fmt::format("trigger {} on {}", name, table));
    if (s.catalog.existing(table) && !fresh) {
        s.find(
            Hazard::relaxes_integrity,
            name.empty() ? "table " + table : fmt::format("trigger {} on {}", name, table),
            "the trigger doesn't fire for clients from now on, even if it enforces a foreign key"
        );
    }
}

void disable_rule(Statement& s, const std::string& table, Node command) {
    if (s.catalog.existing(table)) {
        s.find(
            Hazard::breaks_clients,
            fmt::format("rule {} on {}", command["name"].text(), table),
            "SQL that the rule rewrites behaves differently from now on"
        );
    }
}

void row_security(Statement& s, const std::string& table, Node) {
    s.find(
        Hazard::access_change, "table " + table, "row level security decides who sees which row"
    );
}

void change_table_owner(Statement& s, const std::string& table, Node) {
    s.find(Hazard::access_change, "table " + table, "the new owner gets all privileges on it");
}

struct Subcommand {
    std::string_view name;
    Lock lock;
    CommandRule rule;
};

using enum Lock;

constexpr std::array subcommands = {
    Subcommand{"AT_AddColumn", access_exclusive, judge_add_column},
    Subcommand{"AT_DropColumn", access_exclusive, judge_column_change},
    Subcommand{"AT_ColumnDefault", access_exclusive, judge_column_change},
    Subcommand{"AT_SetNotNull", access_exclusive, judge_column_change},
    Subcommand{"AT_DropNotNull", access_exclusive, judge_column_change},
    Subcommand{"AT_AddIdentity", access_exclusive, judge_column_change},
    Subcommand{"AT_SetIdentity", access_exclusive, judge_column_change},
    Subcommand{"AT_DropIdentity", access_exclusive, judge_column_change},
    Subcommand{"AT_DropExpression", access_exclusive, judge_column_change},
    Subcommand{"AT_AlterColumnType", access_exclusive, judge_alter_column_type},
    Subcommand{"AT_AddConstraint", none, add_constraint},
    Subcommand{"AT_ValidateConstraint", share_update_exclusive, validate_constraint},
    Subcommand{"AT_DropConstraint", access_exclusive, drop_constraint},
    Subcommand{"AT_SetStatistics", share_update_exclusive, nothing},
    Subcommand{"AT_SetOptions", share_update_exclusive, nothing},
    Subcommand{"AT_ResetOptions", share_update_exclusive, nothing},
    Subcommand{"AT_SetRelOptions", share_update_exclusive, nothing},
    Subcommand{"AT_ResetRelOptions", share_update_exclusive, nothing},
    Subcommand{"AT_ClusterOn", share_update_exclusive, nothing},
    Subcommand{"AT_DropCluster", share_update_exclusive, nothing},
    Subcommand{"AT_SetLogged", access_exclusive, set_logged},
    Subcommand{"AT_SetUnLogged", access_exclusive, set_logged},
    Subcommand{"AT_SetExpression", access_exclusive, judge_set_expression},
    Subcommand{"AT_AddInherit", access_exclusive, change_inheritance},
    Subcommand{"AT_DropInherit", access_exclusive, change_inheritance},
    Subcommand{"AT_SetAccessMethod", access_exclusive, set_access_method},
    Subcommand{"AT_SetTableSpace", access_exclusive, rewrite},
    Subcommand{"AT_EnableTrig", share_row_exclusive, nothing},
    Subcommand{"AT_EnableTrigAll", share_row_exclusive, nothing},
    Subcommand{"AT_EnableTrigUser", share_row_exclusive, nothing},
    Subcommand{"AT_EnableAlwaysTrig", share_row_exclusive, nothing},
    Subcommand{"AT_EnableReplicaTrig", share_row_exclusive, silence_trigger},
    Subcommand{"AT_DisableTrig", share_row_exclusive, silence_trigger},
    Subcommand{"AT_DisableTrigAll", share_row_exclusive, silence_trigger},
    Subcommand{"AT_DisableTrigUser", share_row_exclusive, silence_trigger},
    Subcommand{"AT_DisableRule", access_exclusive, disable_rule},
    Subcommand{"AT_EnableReplicaRule", access_exclusive, disable_rule},
    Subcommand{"AT_EnableRowSecurity", access_exclusive, row_security},
    Subcommand{"AT_DisableRowSecurity", access_exclusive, row_security},
    Subcommand{"AT_ForceRowSecurity", access_exclusive, row_security},
    Subcommand{"AT_NoForceRowSecurity", access_exclusive, row_security},
    Subcommand{"AT_ChangeOwner", access_exclusive, change_table_owner},
    Subcommand{"AT_AttachPartition", none, judge_partition_command},
    Subcommand{"AT_DetachPartition", none, judge_partition_command},
    Subcommand{"AT_DetachPartitionFinalize", none, judge_partition_command},
};

/// Everything else changes the catalog only, under the strongest lock.
constexpr Subcommand any_other{"", access_exclusive, nothing};

const Subcommand& subcommand(std::string_view name) {
    const auto found = std::ranges::find(subcommands, name, &Subcommand::name);
    return found == subcommands.end() ? any_other : *found;
}

/// A composite type: rows of tables may hold it.
void alter_type(Statement& s, const std::string& type, Node command) {
    const std::string kind = command["subtype"].text();
    const std::string object = "type " + type;
    if (s.catalog.fresh_objects.contains(object)) {
        return;
    }
    if (kind == "AT_DropColumn") {
        s.find(Hazard::data_loss, object, "the attribute's data is lost");
    }
    if (kind == "AT_DropColumn" || kind == "AT_AlterColumnType") {
        s.find(Hazard::breaks_clients, object, "SQL that uses the attribute fails or changes");
    } else if (kind == "AT_ChangeOwner") {
        s.find(Hazard::access_change, object, "the new owner gets all privileges on it");
    }
}

void alter_index(Statement& s, const std::string& index, Node command) {
    const std::string kind = command["subtype"].text();
    const auto known = s.catalog.indexes.find(index);
    if (known != s.catalog.indexes.end() && !s.catalog.existing(known->second.table)) {
        return;
    }
    if (kind == "AT_SetTableSpace") {
        s.locks.push_back({index, access_exclusive, false, false});
        s.grows_with("index " + index);
        s.find(
            Hazard::blocks_reads_and_writes,
            "index " + index,
            "the index is copied to the other tablespace, and every query plan has to lock it"
        );
    } else if (kind == "AT_ChangeOwner") {
        s.find(Hazard::access_change, "index " + index, "the new owner gets all privileges on it");
    }
}

Lock lock_of(Node command) {
    constexpr std::array<std::string_view, 4> exclusive_options{
        "user_catalog_table", "security_barrier", "security_invoker", "check_option"};
    for (const Node option : command["def"]["items"].items()) {
        if (std::ranges::contains(exclusive_options, option["defname"].text())) {
            return access_exclusive;
        }
    }
    return subcommand(command["subtype"].text()).lock;
}

/// PostgreSQL runs the subcommands of a statement in passes, whatever their order in the text.
int pass_of(Node command) {
    const std::string kind = command["subtype"].text();
    return kind.starts_with("AT_Drop") ? 0 : kind == "AT_ValidateConstraint" ? 2 : 1;
}

/// The parser gives ALTER CONSTRAINT … NOT ENFORCED as a DROP and an ALTER of one constraint.
bool stops_enforcing(const std::vector<Node>& commands, Node command) {
    return command["subtype"].text() == "AT_DropConstraint" &&
           std::ranges::any_of(commands, [command](Node other) {
               return other["subtype"].text() == "AT_AlterConstraint" &&
                      other["def"]["conname"].text() == command["name"].text();
           });
}

void stop_enforcing(Statement& s, const std::string& table, const std::string& name) {
    Relation* const relation = s.catalog.relation(table);
    const Constraint* const known = relation == nullptr ? nullptr : relation->constraint(name);
    auto key = known == nullptr ? std::nullopt : std::optional(*known);
    judge_drop_constraint(s, table, name);
    if (relation != nullptr && key) {
        key->valid = key->enforced = false;
        relation->constraints.push_back(*key);
    }
}

bool reaches_children(const Relation* parent, Node command) {
    const CommandRule rule = subcommand(command["subtype"].text()).rule;
    if (rule == add_constraint) {
        return command["def"]["contype"].text() == "CONSTR_CHECK" &&
               !command["def"]["is_no_inherit"].flag();
    }
    if (rule == validate_constraint || rule == drop_constraint) {
        const Constraint* const known =
            parent == nullptr ? nullptr : parent->constraint(command["name"].text());
        return known == nullptr || (known->kind == ConstraintKind::check && !known->no_inherit);
    }
    return rule == judge_add_column || rule == judge_column_change ||
           rule == judge_alter_column_type || rule == judge_set_expression;
}

/// Children have indexes and constraints of their own. Only additional hazards are reported.
void judge_child(Statement& s, const std::string& child, Node command) {
    const Subcommand& row = subcommand(command["subtype"].text());
    const Relation& relation = *s.catalog.relation(child);
    if (row.rule == validate_constraint && relation.constraint(command["name"].text()) == nullptr) {
        return;
    }
    Statement inner(s.catalog, s.transaction);
    inner.made_later = s.made_later;
    row.rule(inner, child, command);
    for (const Draft& draft : inner.drafts) {
        if (!s.has(draft.hazard) && draft.hazard != Hazard::relaxes_integrity) {
            s.drafts.push_back(draft);
            s.lock(child, row.lock, true);
        }
    }
    for (const TableLock& lock : inner.locks) {
        if (lock.linked) {
            s.locks.push_back(lock);
        }
    }
    if (s.slow.empty()) {
        s.slow = inner.slow;
    }
}

}  // namespace

void judge_alter_table(Statement& s, Node node) {
    const std::string name = relation_name(node["relation"]);
    const std::string type = node["objtype"].text();
    const bool is_index = type == "OBJECT_INDEX" || s.catalog.indexes.contains(name);
    const auto children =
        node["relation"]["inh"].flag() ? s.catalog.descendants(name) : std::set<std::string>{};
    auto commands = node["cmds"].items();
    std::ranges::stable_sort(commands, {}, pass_of);
    for (const Node command : commands) {
        if (type == "OBJECT_TYPE") {
            s.catalog.derived_types[name].uses.merge(uses_in(command["def"]));
            alter_type(s, name, command);
            continue;
        }
        if (is_index) {
            alter_index(s, name, command);
            continue;
        }
        const std::string kind = command["subtype"].text();
        if (type != "OBJECT_TABLE" && kind != "AT_ChangeOwner" && type != "OBJECT_MATVIEW") {
            s.lock_view(name, lock_of(command));
            continue;  // views and foreign tables have no rows of their own here
        }
        if (const Lock lock = lock_of(command); lock != none) {
            s.lock(name, lock);
        }
        if (stops_enforcing(commands, command)) {
            stop_enforcing(s, name, command["name"].text());
            continue;
        }
        const bool recurses = reaches_children(s.catalog.relation(name), command);
        if (command["behavior"].text() == "DROP_CASCADE") {
            judge_table_cascade(s, name, command);
        }
        subcommand(kind).rule(s, name, command);
        for (const std::string& child : children) {
            if (recurses) {
                judge_child(s, child, command);
            }
        }
    }
    if (const Relation* const relation = s.catalog.relation(name);
        relation != nullptr && !relation->has_storage() && children.empty()) {
        s.slow.clear();
        std::erase_if(s.drafts, [](const Draft& draft) {
            return draft.hazard == Hazard::table_rewrite ||
                   draft.hazard == Hazard::full_scan_under_lock ||
                   draft.hazard == Hazard::fails_on_existing_rows;
        });
    }
}

}  // namespace tapline::lint
