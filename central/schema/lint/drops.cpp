// DROP, TRUNCATE and LOCK TABLE.
#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

struct Target {
    std::string name;   ///< "tapline.receipt"
    std::string table;  ///< of a trigger, rule or policy
};

Target target_of(Node object, bool on_table) {
    std::vector<std::string> parts;
    if (object.is("List")) {
        parts = object["items"].strings();
    } else if (object.is("TypeName")) {
        parts = object["names"].strings();
    } else if (object.is("ObjectWithArgs")) {
        parts = object["objname"].strings();
    } else {
        parts = {object["sval"].text()};
    }
    Target target;
    if (on_table && !parts.empty()) {
        target.name = parts.back();
        parts.pop_back();
        target.table = dotted(parts);
    } else {
        target.name = dotted(parts);
    }
    return target;
}

bool refers_to(const Catalog& catalog, const std::string& from, const std::string& to) {
    const Relation* const relation = catalog.relation(from);
    return relation != nullptr &&
           std::ranges::count(relation->constraints, to, &Constraint::references) > 0;
}

/// A foreign key between two tables is dropped under ACCESS EXCLUSIVE on both.
void judge_links(Statement& s, const std::string& name, bool cascade) {
    for (const std::string& linked : s.catalog.linked_tables(name)) {
        if (!s.catalog.existing(linked)) {
            continue;
        }
        s.lock(linked, Lock::access_exclusive, true);
        s.find(
            Hazard::blocks_reads_and_writes,
            "table " + linked,
            fmt::format(
                "its foreign key with {} is dropped too, so nobody can use this table until the "
                "transaction ends",
                name
            ),
            "drop the foreign key in a revision of its own first",
            Severity::warn
        );
        if (cascade && refers_to(s.catalog, linked, name)) {
            s.find(Hazard::relaxes_integrity, "table " + linked, "CASCADE drops its foreign key");
        }
    }
}

void drop_table(Statement& s, const std::string& name, bool cascade) {
    const Relation* const relation = s.catalog.relation(name);
    const std::string object = "table " + name;
    const std::string parent = relation == nullptr ? "" : relation->parent;
    s.lock(name, Lock::access_exclusive);
    judge_links(s, name, cascade);
    if (!parent.empty() && s.catalog.existing(parent)) {
        s.lock(parent, Lock::access_exclusive, true);
        s.find(
            Hazard::blocks_reads_and_writes,
            "table " + parent,
            "dropping a partition takes ACCESS EXCLUSIVE on the whole table",
            safe_detach(s.catalog, parent)
        );
    }
    if (s.catalog.existing(name)) {
        s.add_row_loss(name, "its rows are gone");
        if (!s.made_again("relation " + name)) {
            s.find(Hazard::breaks_clients, object, "SQL that names the table fails from now on");
        }
    } else if (s.undo) {
        s.add_row_loss(name, "data written to it since the upgrade is lost", Severity::warn);
    }
    s.catalog.drop_relation(name);
}

void drop_view(Statement& s, const std::string& name, const std::string& word) {
    const bool existing = s.catalog.existing(name);
    s.lock_view(name, Lock::access_exclusive);
    if (existing && !s.made_again("relation " + name)) {
        s.find(Hazard::breaks_clients, word + " " + name, "SQL that reads it fails from now on");
    }
    s.catalog.drop_relation(name);
}

void drop_index(Statement& s, const std::string& name, bool concurrent) {
    const std::string object = "index " + name;
    const auto known = s.catalog.indexes.find(name);
    const std::string table = known == s.catalog.indexes.end() ? "" : known->second.table;
    const bool existing = table.empty() || s.catalog.existing(table);
    const bool guards = known != s.catalog.indexes.end() && known->second.unique;
    const bool fresh = known != s.catalog.indexes.end() && known->second.fresh;
    s.lock(
        table.empty() ? name : table,
        concurrent ? Lock::share_update_exclusive : Lock::access_exclusive
    );
    if (concurrent) {
        s.refuse_in_transaction(object, "DROP INDEX CONCURRENTLY");
    }
    if (!concurrent && existing) {
        s.find(
            Hazard::blocks_reads_and_writes,
            object,
            "nobody can use the index's table from when DROP INDEX requests its lock until the "
            "transaction ends",
            s.catalog.is_partitioned(table)
                ? "a partitioned index has no weaker form; keep the revision short"
                : "DROP INDEX CONCURRENTLY in a revision with transaction=off"
        );
    }
    if (existing && guards && !fresh && !s.made_again(object)) {
        s.find(Hazard::relaxes_integrity, object, "duplicate rows are accepted from now on");
    }
    s.catalog.indexes.erase(name);
    s.catalog.fresh_objects.insert("no " + object);
}

void drop_on_table(Statement& s, const Target& target, const std::string& word) {
    const std::string object = fmt::format("{} {} on {}", word, target.name, target.table);
    s.lock(target.table, Lock::access_exclusive);
    if (Relation* const table = s.catalog.relation(target.table)) {
        table->parts.erase(word + " " + target.name);
    }
    if (!s.goes_away(object) || !s.catalog.existing(target.table)) {
        return;
    }
    if (word == "trigger") {
        s.find(Hazard::relaxes_integrity, object, "the trigger's work is no longer done");
    } else if (word == "policy") {
        s.find(
            Hazard::access_change,
            object,
            "the policy no longer decides which rows clients can see or write"
        );
    } else {
        s.find(
            Hazard::breaks_clients,
            object,
            "SQL that the rule rewrites behaves differently from now on"
        );
    }
}

/// Types, functions, schemas, extensions and the like.
void drop_other(Statement& s, const std::string& name, const std::string& word, bool cascade) {
    const std::string object = word + " " + name;
    const auto domain = s.catalog.domains.find(name);
    const bool fresh_domain = domain != s.catalog.domains.end() && domain->second.fresh;
    if (word == "statistics" || word == "event trigger" || fresh_domain || !s.goes_away(object)) {
        return;
    }
    s.find(Hazard::breaks_clients, object, "SQL that uses it fails from now on");
    constexpr std::array<std::string_view, 4> holders = {"type", "domain", "schema", "extension"};
    if (cascade && std::ranges::contains(holders, word)) {
        s.find(Hazard::data_loss, object, "CASCADE drops the tables and columns that use it");
    }
}

void forget_dropped(
    Catalog& catalog, const std::string& word, const std::string& name, Node object
) {
    if (word == "type" || word == "domain") {
        catalog.domains.erase(name);
        catalog.derived_types.erase(name);
    } else if (Function* const function = word == "function" ? catalog.functions.edit(name) : nullptr) {
        if (function->bodies.size() <= 1) {
            *function = {function->is_volatile};
        }
        function->bodies.erase(object["objargs"].items().size());
    }
}

/// Only for kinds that hold no rows of their own, and if lint has seen the earlier revisions.
bool is_absent(const Catalog& catalog, const std::string& word, const std::string& name) {
    if (!catalog.has_history || name.starts_with("tapline.") ||
        !(word.ends_with("view") || word == "function")) {
        return false;
    }
    // Lint doesn't follow every move to another schema.
    const auto is_namesake = [bare = name.substr(name.rfind('.') + 1)](const auto& entry) {
        return entry.first == bare || entry.first.ends_with("." + bare);
    };
    return std::ranges::none_of(catalog.relations, is_namesake) &&
           std::ranges::none_of(catalog.functions, is_namesake);
}

/// TRUNCATE … CASCADE empties each table that refers to an emptied one.
std::vector<std::string> emptied_by_cascade(const Catalog& catalog, Node relations) {
    std::vector<std::string> tables;
    for (const Node each : relations.items()) {
        tables.push_back(relation_name(each));
    }
    const auto named = std::ssize(tables);
    for (std::size_t i = 0; i < tables.size(); ++i) {
        for (const std::string& linked : catalog.linked_tables(tables[i])) {
            if (refers_to(catalog, linked, tables[i]) && !std::ranges::contains(tables, linked)) {
                tables.push_back(linked);
            }
        }
    }
    return {tables.begin() + named, tables.end()};
}

std::string list_of(Statement& s, Node relations, Lock lock) {
    std::vector<std::string> tables;
    for (const Node each : relations.items()) {
        const std::string name = relation_name(each);
        s.lock(name, lock);
        if (s.catalog.existing(name)) {
            tables.push_back("table " + name);
        }
    }
    return joined(tables);
}

}  // namespace

std::string object_word(std::string_view object_type) {
    if (object_type == "OBJECT_MATVIEW") {
        return "materialized view";
    }
    if (object_type == "OBJECT_STATISTIC_EXT") {
        return "statistics";
    }
    if (object_type == "OBJECT_PROCEDURE" || object_type == "OBJECT_ROUTINE") {
        return "function";
    }
    std::string word = lower_case(object_type.substr(object_type.find('_') + 1));
    std::replace(word.begin(), word.end(), '_', ' ');
    return word;
}

void judge_drop(Statement& s, Node node) {
    const std::string type = node["removeType"].text();
    const std::string word = object_word(type);
    const bool cascade = node["behavior"].text() == "DROP_CASCADE";
    const bool on_table = word == "trigger" || word == "policy" || word == "rule";
    std::vector<Node> objects;
    std::vector<std::string> names;
    for (const Node object : node["objects"].items()) {
        std::string name = target_of(object, false).name;
        if (node["missing_ok"].flag() && is_absent(s.catalog, word, name)) {
            s.find(
                Hazard::breaks_clients,
                fmt::format("{} {}", word, name),
                "no revision creates it, so this matters only if it was made by hand",
                "check that the database has no such object",
                Severity::warn
            );
        } else {
            objects.push_back(object);
            names.push_back(std::move(name));
        }
    }
    if (cascade && !on_table) {
        judge_cascade(s, word, names);
    }
    for (const Node object : objects) {
        const Target target = target_of(object, on_table);
        if (type == "OBJECT_TABLE") {
            drop_table(s, target.name, cascade);
        } else if (type == "OBJECT_VIEW" || type == "OBJECT_MATVIEW" || type == "OBJECT_FOREIGN_TABLE") {
            drop_view(s, target.name, word);
        } else if (type == "OBJECT_INDEX") {
            drop_index(s, target.name, node["concurrent"].flag());
        } else if (on_table) {
            drop_on_table(s, target, word);
        } else {
            drop_other(s, target.name, word, cascade);
            forget_dropped(s.catalog, word, target.name, object);
        }
    }
}

void judge_truncate(Statement& s, Node node) {
    const std::string tables = list_of(s, node["relations"], Lock::access_exclusive);
    if (node["behavior"].text() == "DROP_CASCADE") {
        const auto others = emptied_by_cascade(s.catalog, node["relations"]);
        for (const std::string& table : others) {
            s.lock(table, Lock::access_exclusive, true);
            if (s.catalog.existing(table)) {
                s.add_row_loss(
                    table, "every row is gone, by CASCADE also in " + first_few(others, 10)
                );
            }
        }
    }
    if (tables.empty()) {
        return;
    }
    for (const Node relation : node["relations"].items()) {
        if (const std::string name = relation_name(relation); s.catalog.existing(name)) {
            s.add_row_loss(name, "every row is gone");
        }
    }
    s.find(
        Hazard::blocks_reads_and_writes,
        tables,
        "nobody can use the table until the transaction ends",
        "DELETE in batches, with a verified backup"
    );
}

void judge_lock_table(Statement& s, Node node) {
    const auto lock = static_cast<Lock>(node["mode"].number());
    const std::string tables = list_of(s, node["relations"], lock);
    if (tables.empty() || !stops_writes(lock)) {
        return;
    }
    s.find(
        stops_everybody(lock) ? Hazard::blocks_reads_and_writes : Hazard::blocks_writes,
        tables,
        fmt::format("{} is held until the transaction ends", to_string(lock)),
        "leave it out; each statement takes the lock that it needs"
    );
}

}  // namespace tapline::lint
