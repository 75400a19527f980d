#include "central/schema/lint/catalog.hpp"

#include <algorithm>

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

}  // namespace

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
        return has_item(each.columns, name);
    });
}

void Relation::drop_constraint(std::string_view name) {
    std::erase_if(constraints, [&](const Constraint& each) { return each.name == name; });
}

const Relation* Catalog::relation(std::string_view name) const noexcept {
    const auto found = relations.find(name);
    return found == relations.end() ? nullptr : &found->second;
}

Relation* Catalog::relation(std::string_view name) noexcept {
    const auto found = relations.find(name);
    return found == relations.end() ? nullptr : &found->second;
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
    for (const auto& each : indexes) {
        if (each.second.table == table) {
            result.push_back(&each.second);
        }
    }
    return result;
}

std::set<std::string> Catalog::linked_tables(std::string_view table) const {
    std::set<std::string> result;
    for (const auto& each : relations) {
        for (const Constraint& constraint : each.second.constraints) {
            if (constraint.kind != ConstraintKind::foreign_key) {
                continue;
            }
            if (each.first == table) {
                result.insert(constraint.references);
            } else if (constraint.references == table) {
                result.insert(each.first);
            }
        }
    }
    result.erase(std::string(table));
    return result;
}

void Catalog::drop_relation(const std::string& name) {
    relations.erase(name);
    std::erase_if(indexes, [&](const auto& each) { return each.second.table == name; });
    for (auto& each : relations) {
        replace_link(each.second, name, "");
        std::erase_if(each.second.constraints, [&](const Constraint& constraint) {
            return constraint.references == name;
        });
    }
}

void Catalog::rename_relation(const std::string& from, const std::string& to) {
    const auto found = relations.find(from);
    if (found == relations.end()) {
        return;
    }
    Relation moved = std::move(found->second);
    relations.erase(found);
    relations.insert_or_assign(to, std::move(moved));
    for (auto& each : indexes) {
        if (each.second.table == from) {
            each.second.table = to;
        }
    }
    for (auto& each : relations) {
        replace_link(each.second, from, to);
        for (Constraint& constraint : each.second.constraints) {
            if (constraint.references == from) {
                constraint.references = to;
            }
        }
    }
}

std::set<std::string> Catalog::descendants(const std::string& table) const {
    std::set<std::string> result;
    for (std::size_t count = 1; count != 0;) {
        count = 0;
        const auto is_member = [&](const std::string& name) {
            return !name.empty() && (name == table || result.contains(name));
        };
        for (const auto& [name, child] : relations) {
            if (is_member(child.parent) || std::ranges::any_of(child.inherits, is_member)) {
                count += result.insert(name).second ? 1U : 0U;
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
            return key.kind == ConstraintKind::primary_key && has_item(key.columns, column);
        });
    std::set<std::string> result;
    for (const auto& [name, other] : relations) {
        for (const Constraint& key : other.constraints) {
            if (name == table && !key.references.empty() && has_item(key.columns, column)) {
                result.insert(key.references);
            }
            if (key.references == table &&
                (key.referenced_columns.empty() ? in_primary_key
                                                : has_item(key.referenced_columns, column))) {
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
    const auto rename_key = [&](auto& map) {
        if (auto entry = map.extract(from)) {
            map.insert_or_assign(to, std::move(entry.mapped()));
        }
    };
    rename_key(domains);
    rename_key(enums);
    if (composite_types.erase(from) > 0) {
        composite_types.insert(to);
    }
    const auto rename_use = [&](Type& type) { type.name = type.name == from ? to : type.name; };
    for (auto& entry : domains) {
        rename_use(entry.second.base);
    }
    for (auto& entry : relations) {
        for (Column& column : entry.second.columns) {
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
        if (domain == domains.end() || has_item(chain, domain->first)) {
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

void Catalog::mark_in_use() {
    for (auto& each : relations) {
        each.second.fresh = false;
        for (Column& column : each.second.columns) {
            column.fresh = false;
            column.blank = false;
        }
        for (Constraint& constraint : each.second.constraints) {
            constraint.fresh = false;
        }
    }
    for (auto& each : indexes) {
        each.second.fresh = false;
    }
    for (auto& each : domains) {
        each.second.fresh = false;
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
