#include "central/schema/lint/catalog.hpp"

#include <algorithm>
#include <cctype>

#include "central/db/sql/name.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

template <typename List>
auto* find_named(List& list, std::string_view name) noexcept {
    const auto found =
        std::find_if(list.begin(), list.end(), [&](const auto& each) { return each.name == name; });
    return found == list.end() ? nullptr : &*found;
}

/// Updates what a relation says about another one. An empty `to` removes the link.
void replace_link(Relation& relation, const std::string& from, const std::string& to) {
    for (std::string* link : {&relation.parent, &relation.default_partition}) {
        if (*link == from) {
            *link = to;
        }
    }
    if (relation.inherits.erase(from) > 0 && !to.empty()) {
        relation.inherits.insert(to);
    }
}

/// The table, and those that may have a foreign key to it or be its parent or child.
std::set<std::string> with_neighbours(const Catalog& catalog, const std::string& table) {
    std::set<std::string> names = catalog.relations.maybe_linked("key " + table);
    names.merge(catalog.relations.maybe_linked("parent " + table));
    if (catalog.relations.contains(table)) {
        names.insert(table);
    }
    return names;
}

}  // namespace

Uses links_of(const std::string& name, const Relation& relation) {
    Uses links = relation.uses;
    links.insert(
        {"name " + name.substr(name.rfind('.') + 1),
         "parent " + relation.parent,
         "parent " + relation.default_partition}
    );
    for (const std::string& parent : relation.inherits) {
        links.insert("parent " + parent);
    }
    for (const Column& column : relation.columns) {
        links.insert({"type " + column.type.name, "collation " + column.collation});
        links.insert(column.uses.begin(), column.uses.end());
    }
    for (const Constraint& constraint : relation.constraints) {
        links.insert("key " + constraint.references);
        links.insert(constraint.uses.begin(), constraint.uses.end());
    }
    for (const auto& [label, part] : relation.parts) {
        links.insert(part.uses.begin(), part.uses.end());
    }
    return links;
}

Uses links_of(const std::string&, const Index& index) {
    Uses links = index.uses;
    links.insert(index.table);
    return links;
}

Uses links_of(const std::string&, const Function& function) {
    Uses links = function.uses;
    for (auto [parameters, body] : function.bodies) {
        const auto ends_word = [](unsigned char c) {
            return c < 0x80 && c != '_' && std::isalnum(c) == 0;
        };
        std::ranges::replace_if(body, ends_word, ' ');
        for (const std::string& word : split_at(lower_case(body), ' ')) {
            links.insert("word " + word);
        }
    }
    return links;
}

const Column* Relation::column(std::string_view name) const noexcept {
    return find_named(columns, name);
}

Column* Relation::column(std::string_view name) noexcept {
    return find_named(columns, name);
}

const Constraint* Relation::constraint(std::string_view name) const noexcept {
    return find_named(constraints, name);
}

Constraint* Relation::constraint(std::string_view name) noexcept {
    return find_named(constraints, name);
}

void Relation::drop_column(std::string_view name) {
    std::erase_if(columns, [&](const Column& each) { return each.name == name; });
    std::erase_if(constraints, [&](const Constraint& each) {
        return std::ranges::contains(each.columns, name);
    });
}

void Relation::drop_constraint(std::string_view name) {
    std::erase_if(constraints, [&](const Constraint& each) { return each.name == name; });
}

const Relation* Catalog::relation(std::string_view name) const noexcept {
    const auto found = relations.find(name);
    return found == relations.end() ? nullptr : &found->second;
}

Relation* Catalog::relation(std::string_view name) {
    return relations.edit(name);
}

Relation& Catalog::assume_relation(const std::string& name) {
    return relations.contains(name) ? relations[name]
                                    : relations[name] = Relation{.complete = false};
}

bool Catalog::existing(std::string_view relation_name) const noexcept {
    const Relation* const found = relation(relation_name);
    return found == nullptr || !found->fresh || found->has_existing_children;
}

bool Catalog::holds_rows(std::string_view relation_name) const noexcept {
    const Relation* const found = relation(relation_name);
    return found == nullptr || !found->fresh || found->large || found->has_existing_children;
}

bool Catalog::existing_column(std::string_view relation, std::string_view name) const {
    const Column* const found = column(relation, name);
    return existing(relation) && (found == nullptr || !found->fresh);
}

const Column* Catalog::column(std::string_view relation_name, std::string_view name) const {
    const Relation* const found = relation(relation_name);
    return found == nullptr ? nullptr : found->column(name);
}

bool Catalog::all_blank(std::string_view relation_name, const std::vector<std::string>& columns)
    const {
    return !columns.empty() &&
           std::all_of(columns.begin(), columns.end(), [&](const std::string& each) {
               const Column* const found = column(relation_name, each);
               return found != nullptr && found->blank;
           });
}

std::vector<const Index*> Catalog::indexes_of(std::string_view table) const {
    std::vector<const Index*> result;
    for (const std::string& name : indexes.maybe_linked(std::string(table))) {
        if (indexes.at(name).table == table) {
            result.push_back(&indexes.at(name));
        }
    }
    return result;
}

std::set<std::string> Catalog::linked_tables(std::string_view table) const {
    std::set<std::string> result;
    for (const std::string& name : with_neighbours(*this, std::string(table))) {
        for (const Constraint& constraint : relations.at(name).constraints) {
            if (constraint.kind != ConstraintKind::foreign_key) {
                continue;
            }
            if (name == table) {
                result.insert(constraint.references);
            } else if (constraint.references == table) {
                result.insert(name);
            }
        }
    }
    result.erase(std::string(table));
    return result;
}

void Catalog::drop_relation(const std::string& name) {
    relations.erase(name);
    for (const std::string& index : indexes.maybe_linked(name)) {
        if (indexes.at(index).table == name) {
            indexes.erase(index);
        }
    }
    for (const std::string& other : with_neighbours(*this, name)) {
        replace_link(relations[other], name, "");
        std::erase_if(relations[other].constraints, [&](const Constraint& constraint) {
            return constraint.references == name;
        });
    }
}

void Catalog::rename_relation(const std::string& from, const std::string& to) {
    relations.rename(from, to);
    for (const std::string& index : indexes.maybe_linked(from)) {
        if (indexes.at(index).table == from) {
            indexes[index].table = to;
        }
    }
    for (const std::string& other : with_neighbours(*this, from)) {
        replace_link(relations[other], from, to);
        for (Constraint& constraint : relations[other].constraints) {
            if (constraint.references == from) {
                constraint.references = to;
            }
        }
    }
}

std::set<std::string> Catalog::descendants(const std::string& table) const {
    std::set<std::string> result;
    for (std::vector<std::string> open{table}; !open.empty();) {
        const std::string parent = std::move(open.back());
        open.pop_back();
        for (const std::string& name : relations.maybe_linked("parent " + parent)) {
            const Relation& child = relations.at(name);
            if ((child.parent == parent || child.inherits.contains(parent)) &&
                result.insert(name).second) {
                open.push_back(name);
            }
        }
    }
    return result;
}

std::set<std::string> Catalog::tables_linked_by(const std::string& table, const std::string& column)
    const {
    const Relation* const own = relation(table);
    const bool in_primary_key =
        own != nullptr && std::ranges::any_of(own->constraints, [&](const Constraint& key) {
            return key.kind == ConstraintKind::primary_key &&
                   std::ranges::contains(key.columns, column);
        });
    std::set<std::string> result;
    for (const std::string& name : with_neighbours(*this, table)) {
        for (const Constraint& key : relations.at(name).constraints) {
            if (name == table && !key.references.empty() &&
                std::ranges::contains(key.columns, column)) {
                result.insert(key.references);
            }
            if (key.references == table &&
                (key.referenced_columns.empty()
                     ? in_primary_key
                     : std::ranges::contains(key.referenced_columns, column))) {
                result.insert(name);
            }
        }
    }
    return result;
}

std::string Catalog::unused_name(const std::string& table, const std::string& name) const {
    const Relation* const own = relation(table);
    std::string result = name;
    for (int number = 1; indexes.contains(in_schema_of(table, result)) ||
                         (own != nullptr && own->constraint(result) != nullptr);
         ++number) {
        result = name + std::to_string(number);
    }
    return result;
}

void Catalog::rename_type(const std::string& from, const std::string& to) {
    domains.rename(from, to);
    enums.rename(from, to);
    derived_types.rename(from, to);
    const auto rename_use = [&](Type& type) { type.name = type.name == from ? to : type.name; };
    for (const auto& entry : domains) {
        rename_use(domains[entry.first].base);
    }
    for (const std::string& name : relations.maybe_linked("type " + from)) {
        for (Column& column : relations[name].columns) {
            rename_use(column.type);
        }
    }
}

std::vector<std::string> Catalog::domain_chain(const Type& type) const {
    std::vector<std::string> chain;
    for (const Type* next = &type; !next->array;) {
        auto domain = domains.find(next->name);
        if (domain == domains.end()) {
            // The database's search path may hold the domain's schema.
            domain = std::ranges::find_if(domains, [next](const auto& entry) {
                return entry.first.ends_with("." + next->name) ||
                       next->name.ends_with("." + entry.first);
            });
        }
        if (domain == domains.end() || std::ranges::contains(chain, domain->first)) {
            break;
        }
        chain.push_back(domain->first);
        next = &domain->second.base;
    }
    return chain;
}

Domain Catalog::resolve_domain(const Type& type) const {
    const auto chain = domain_chain(type);
    Domain result = chain.empty() ? Domain{type} : domains.at(chain.front());
    for (const std::string& name : chain) {
        const Domain& domain = domains.at(name);
        result.base = domain.base;
        result.not_null = result.not_null || domain.not_null;
        result.checks.insert(domain.checks.begin(), domain.checks.end());
    }
    return result;
}

void Catalog::update_links() {
    relations.update_links();
    indexes.update_links();
    functions.update_links();
}

void Catalog::try_out(const std::function<void()>& changes) {
    const auto for_each_map = [this](auto action) {
        action(relations);
        action(indexes);
        action(functions);
        action(domains);
        action(enums);
        action(derived_types);
    };
    auto fresh_before = fresh_objects;
    for_each_map([](auto& map) { map.checkpoint(); });
    changes();
    for_each_map([](auto& map) { map.rollback(); });
    fresh_objects = std::move(fresh_before);
    update_links();
}

bool Catalog::is_partitioned(std::string_view table) const noexcept {
    const Relation* const found = relation(table);
    return found != nullptr && !found->partition_key.empty();
}

void Catalog::mark_in_use() {
    has_history =
        has_history || std::ranges::any_of(std::as_const(relations), [](const auto& entry) {
            return entry.second.fresh;
        });
    for (auto* each : relations.take_changed()) {
        each->fresh = false;
        for (Column& column : each->columns) {
            column.fresh = false;
            column.blank = false;
        }
        for (Constraint& constraint : each->constraints) {
            constraint.fresh = false;
        }
    }
    for (auto* each : indexes.take_changed()) {
        each->fresh = false;
    }
    for (auto* each : domains.take_changed()) {
        each->fresh = false;
    }
    fresh_objects.clear();
}

std::string relation_name(Node node) {
    return sql::Name{node["schemaname"].text(), node["relname"].text()}.text();
}

std::string dotted(const std::vector<std::string>& parts) {
    std::string result;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        if (i + 1 < parts.size() && parts[i] == "public") {
            continue;
        }
        result += (result.empty() ? "" : ".") + parts[i];
    }
    return result;
}

std::string in_schema_of(std::string_view relation, const std::string& name) {
    const std::size_t dot = relation.find('.');
    return dot == std::string_view::npos ? name : std::string(relation.substr(0, dot + 1)) + name;
}

}  // namespace tapline::lint
