// ATTACH and DETACH PARTITION, and CREATE TABLE … PARTITION OF.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

Condition bound_of(const Relation* parent, Node bound) {
    if (parent == nullptr || parent->partition_key.empty()) {
        return read_bound(bound, "");
    }
    const std::string& key = parent->partition_key.front();
    return key.empty() ? Condition{} : read_bound(bound, key);
}

/// The table and the partitioned tables above it, as far as they are known.
std::vector<std::string> with_ancestors(const Catalog& catalog, std::string table) {
    std::vector<std::string> tables;
    while (catalog.relation(table) != nullptr && !std::ranges::contains(tables, table)) {
        tables.push_back(table);
        table = catalog.relation(table)->parent;
    }
    return tables;
}

/// What the table's CHECKs must prove: its own bounds and those of its ancestors.
Condition required_of(
    const Catalog& catalog, const std::string& table, const std::string& parent, Node bound
) {
    Condition required{Condition::Kind::all, {bound_of(catalog.relation(parent), bound)}};
    for (const std::string& name : with_ancestors(catalog, parent)) {
        const Relation& ancestor = *catalog.relation(name);
        if (!ancestor.parent.empty()) {
            required.parts.push_back(ancestor.bound);
        }
        for (const std::string& key : ancestor.partition_key) {
            const Column* const column = catalog.column(table, key);
            if ((column == nullptr || !column->not_null) &&
                !is_checked_not_null(catalog, table, key)) {
                return {};
            }
        }
    }
    return required;
}

void judge_scan(
    Statement& s, const std::string& table, const Condition& required, const std::string& message
) {
    Condition checks{Condition::Kind::all};
    if (const Relation* const relation = s.catalog.relation(table)) {
        if (!relation->has_storage()) {
            return;
        }
        for (const Constraint& check : relation->constraints) {
            checks.parts.push_back(check.valid ? check.condition : Condition{});
        }
    }
    if (!s.catalog.existing(table) || implies(checks, required, false)) {
        return;
    }
    if (implies(checks, required, true)) {
        s.find(
            Hazard::full_scan_under_lock,
            "table " + table,
            "depending on the database's time zone, " + message,
            "write the times with the same zone in the CHECK and in the bounds",
            Severity::warn
        );
        return;
    }
    s.find(
        Hazard::full_scan_under_lock,
        "table " + table,
        message,
        "first add a NOT VALID CHECK of the bounds to this table, and VALIDATE it in a later "
        "revision; the statement then needs no table scan"
    );
    s.find(
        Hazard::fails_on_existing_rows,
        "table " + table,
        "the statement fails if an existing row is on the wrong side of the bounds"
    );
    s.grows_with("table " + table);
}

/// The default partition may hold rows that belong into the new one.
void judge_default_partition(Statement& s, const Relation* parent, Node bound) {
    if (parent == nullptr || parent->default_partition.empty() || bound["is_default"].flag()) {
        return;
    }
    const std::string& other = parent->default_partition;
    s.lock(other, Lock::access_exclusive, true);
    judge_scan(
        s,
        other,
        negated(bound_of(parent, bound)),
        "every row of the default partition is read, under ACCESS EXCLUSIVE"
    );
}

void note_partition(
    Statement& s, const std::string& parent, const std::string& partition, Node bound
) {
    Relation* const whole = s.catalog.relation(parent);
    if (Relation* const child = s.catalog.relation(partition)) {
        child->parent = parent;
        child->bound = bound_of(whole, bound);
    }
    if (whole != nullptr && bound["is_default"].flag()) {
        whole->default_partition = partition;
    }
    for (const std::string& ancestor : with_ancestors(s.catalog, parent)) {
        s.catalog.relation(ancestor)->has_existing_children |= s.catalog.existing(partition);
        for (const std::string& linked : s.catalog.linked_tables(ancestor)) {
            s.lock(linked, Lock::share_row_exclusive, true);
        }
    }
}

/// A partition gets the indexes and foreign keys of its ancestors.
void judge_inherited(Statement& s, const std::string& ancestor, const std::string& partition) {
    const std::string object = "table " + partition;
    const Relation* const child = s.catalog.relation(partition);
    const bool has_rows =
        s.catalog.existing(partition) && (child == nullptr || child->has_storage());
    if (copy_indexes(s.catalog, ancestor, partition) && has_rows) {
        s.find(
            Hazard::index_build_under_lock,
            object,
            fmt::format("it lacks an index of {}, which is built under ACCESS EXCLUSIVE", ancestor),
            "first create the same indexes CONCURRENTLY, and add the same keys USING INDEX"
        );
        s.grows_with(object);
    }
    for (const Constraint& key : s.catalog.relation(ancestor)->constraints) {
        const auto matches = [&key](const Constraint& own) {
            return own.valid && own.references == key.references && own.columns == key.columns &&
                   own.key_options == key.key_options;
        };
        if (key.kind != ConstraintKind::foreign_key) {
            continue;
        }
        if (child != nullptr && std::ranges::any_of(child->constraints, matches)) {
            // The triggers of the partition's own key are dropped from the referenced table.
            s.lock(key.references, Lock::access_exclusive, true);
        } else if (has_rows && key.enforced) {
            s.find(
                Hazard::full_scan_under_lock,
                object,
                fmt::format("every row is looked up in {}, under ACCESS EXCLUSIVE", key.references),
                "first add the same foreign key NOT VALID, and VALIDATE it in a later revision"
            );
            s.grows_with(object);
        }
    }
}

void attach(Statement& s, const std::string& parent, Node def) {
    const std::string partition = relation_name(def["name"]);
    const Node bound = def["bound"];
    s.lock(parent, Lock::share_update_exclusive);
    s.lock(partition, Lock::access_exclusive);
    judge_scan(
        s,
        partition,
        required_of(s.catalog, partition, parent, bound),
        "every row is checked against the bounds, under ACCESS EXCLUSIVE"
    );
    for (const std::string& ancestor : with_ancestors(s.catalog, parent)) {
        judge_inherited(s, ancestor, partition);
    }
    judge_default_partition(s, s.catalog.relation(parent), bound);
    note_partition(s, parent, partition, bound);
}

void detach(Statement& s, const std::string& parent, Node def) {
    const std::string partition = relation_name(def["name"]);
    const char* const safe_way = safe_detach(s.catalog, parent);
    for (const std::string& ancestor : with_ancestors(s.catalog, parent)) {
        copy_indexes(s.catalog, ancestor, partition);
        const auto& keys = s.catalog.relation(ancestor)->constraints;
        for (const std::string& linked : s.catalog.linked_tables(ancestor)) {
            const bool is_referenced =
                std::ranges::count(keys, linked, &Constraint::references) > 0;
            s.lock(
                linked, is_referenced ? Lock::share_row_exclusive : Lock::access_exclusive, true
            );
            if (!is_referenced && !def["concurrent"].flag() && s.catalog.existing(linked)) {
                s.find(
                    Hazard::full_scan_under_lock,
                    "table " + linked,
                    "it is searched for rows that refer to the partition",
                    safe_way
                );
                s.grows_with("table " + linked);
            }
        }
    }
    if (Relation* const child = s.catalog.relation(partition)) {
        child->parent.clear();
    }
    if (Relation* const whole = s.catalog.relation(parent)) {
        whole->has_existing_children =
            std::ranges::any_of(s.catalog.descendants(parent), [&s](const std::string& name) {
                return s.catalog.existing(name);
            });
        if (whole->default_partition == partition) {
            whole->default_partition.clear();
        }
    }
    if (def["concurrent"].flag()) {
        s.lock(parent, Lock::share_update_exclusive);
        s.refuse_in_transaction("table " + parent, "DETACH PARTITION … CONCURRENTLY");
        return;
    }
    s.lock(parent, Lock::access_exclusive);
    s.lock(partition, Lock::access_exclusive, true);
    if (s.catalog.existing(parent)) {
        s.find(
            Hazard::blocks_reads_and_writes,
            "table " + parent,
            "nobody can use any partition until the transaction ends",
            safe_way
        );
    }
}

}  // namespace

void judge_partition_command(Statement& s, const std::string& table, Node command) {
    const std::string kind = command["subtype"].text();
    if (kind == "AT_AttachPartition") {
        attach(s, table, command["def"]);
    } else if (kind == "AT_DetachPartition") {
        detach(s, table, command["def"]);
    } else {
        s.lock(table, Lock::share_update_exclusive);
    }
}

void judge_new_partition(
    Statement& s, const std::string& parent_name, const std::string& partition, Node bound
) {
    const Relation* const parent = s.catalog.relation(parent_name);
    s.lock(parent_name, Lock::access_exclusive);
    if (s.catalog.existing(parent_name)) {
        s.find(
            Hazard::blocks_reads_and_writes,
            "table " + parent_name,
            "PARTITION OF takes ACCESS EXCLUSIVE on the whole table until the transaction ends",
            "CREATE TABLE … (LIKE …), then ATTACH PARTITION, which doesn't block reads or writes",
            Severity::warn
        );
    }
    judge_default_partition(s, parent, bound);
    note_partition(s, parent_name, partition, bound);
}

const char* safe_detach(const Catalog& catalog, const std::string& parent) {
    const Relation* const table = catalog.relation(parent);
    return table == nullptr || table->default_partition.empty()
               ? "DETACH PARTITION … CONCURRENTLY in a revision with transaction=off"
               : "beside a default partition there is no weaker form; keep the revision short";
}

const char* safe_key_build(const Catalog& catalog, const std::string& table) {
    return catalog.is_partitioned(table)
               ? "add the same key to each partition first, where an index can be built without "
                 "the lock; the table's key then only attaches them"
               : "";
}

}  // namespace tapline::lint
