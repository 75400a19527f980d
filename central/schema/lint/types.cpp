// Enums, domains, functions, triggers and rules.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

/// Columns of the domain; nullopt-like empty with `known` false: anybody may use it.
struct DomainUse {
    bool known = false;
    std::set<std::string> tables;
};

DomainUse use_of(const Catalog& catalog, const std::string& domain) {
    DomainUse use;
    use.known = catalog.domains.contains(domain);
    for (const auto& each : catalog.relations) {
        for (const Column& column : each.second.columns) {
            if ((column.type.name == domain ||
                 std::ranges::contains(catalog.domain_chain(column.type), domain)) &&
                catalog.existing(each.first) && each.second.has_storage()) {
                use.tables.insert(each.first);
            }
        }
    }
    return use;
}

/// Every table with such a column is read under SHARE (validateDomainConstraint).
void judge_domain_scan(Statement& s, const std::string& name, bool new_rule) {
    const DomainUse use = use_of(s.catalog, name);
    if (use.known && use.tables.empty()) {
        return;
    }
    for (const std::string& table : use.tables) {
        s.lock(table, Lock::share);
    }
    if (use.tables.empty()) {
        s.locks.push_back({"domain " + name, Lock::share, true, false});
    }
    s.grows_with("domain " + name);
    s.find(
        Hazard::blocks_writes,
        "domain " + name,
        "nobody can write to any table with a column of the domain while its rows are read",
        "a CHECK on each table, NOT VALID first, VALIDATE CONSTRAINT in a later revision"
    );
    if (new_rule) {
        s.find(
            Hazard::fails_on_existing_rows,
            "domain " + name,
            "an existing value may violate the domain's constraint"
        );
    }
}

void set_domain_default(const Catalog& catalog, Domain& domain, Node expression) {
    domain.has_default = expression && !is_null_constant(expression);
    domain.volatile_default = is_volatile(expression, catalog);
}

void add_domain_constraint(
    const Catalog& catalog, const std::string& name, Domain& domain, Node node
) {
    const std::string kind = node["contype"].text();
    if (kind == "CONSTR_DEFAULT") {
        set_domain_default(catalog, domain, node["raw_expr"]);
    } else if (kind == "CONSTR_NOTNULL") {
        domain.not_null = true;
    } else if (kind == "CONSTR_CHECK") {
        const std::string stem =
            node["conname"] ? node["conname"].text() : name.substr(name.rfind('.') + 1) + "_check";
        std::string check = stem;
        for (int number = 1; !domain.checks.insert(check).second; ++number) {
            check = stem + std::to_string(number);
        }
    }
}

}  // namespace

void judge_enum(Statement& s, Node node) {
    const std::string type = dotted(node["typeName"].strings());
    const std::string value = node["newVal"].text();
    auto& values = s.catalog.enums[type];
    if (node["oldVal"]) {
        if (s.goes_away("type " + type)) {
            s.find(
                Hazard::breaks_clients,
                "type " + type,
                "SQL with the old value fails, and clients read a value that they don't know"
            );
        }
        values.erase(node["oldVal"].text());
        values.insert(value);
        return;
    }
    if (!node["skipIfNewValExists"].flag() || !values.contains(value)) {
        s.transaction.enum_values[value] = type;
    }
    values.insert(value);
}

void judge_create_domain(Statement& s, Node node) {
    const std::string name = dotted(node["domainname"].strings());
    Domain domain{.base = type_of(node["typeName"]), .fresh = true};
    // The default and the collation are copied now, whereas constraints are looked up at each use.
    const Domain base = s.catalog.resolve_domain(domain.base);
    domain.has_default = base.has_default;
    domain.volatile_default = base.volatile_default;
    domain.collation = node["collClause"] ? collation_of(node) : base.collation;
    for (const Node constraint : node["constraints"].items()) {
        add_domain_constraint(s.catalog, name, domain, constraint);
    }
    domain.uses = uses_in(node["typeName"]);
    s.catalog.domains[name] = domain;
}

void judge_domain(Statement& s, Node node) {
    const std::string name = dotted(node["typeName"].strings());
    const std::string kind = node["subtype"].text();
    const auto found = s.catalog.domains.find(name);
    const bool fresh = found != s.catalog.domains.end() && found->second.fresh;
    const bool adds = kind == "C" || kind == "O";
    if (found != s.catalog.domains.end()) {
        Domain& domain = s.catalog.domains[name];
        if (domain.not_null && (kind == "O" || node["def"]["contype"].text() == "CONSTR_NOTNULL")) {
            return;
        }
        if (kind == "C") {
            add_domain_constraint(s.catalog, name, domain, node["def"]);
        } else if (kind == "T") {
            set_domain_default(s.catalog, domain, node["def"]);
        } else if (kind == "X") {
            domain.checks.erase(node["name"].text());
        } else if (kind == "O" || kind == "N") {
            domain.not_null = kind == "O";
        }
    }
    if (adds && !node["def"]["skip_validation"].flag()) {
        judge_domain_scan(s, name, true);
    } else if (kind == "V") {
        judge_domain_scan(s, name, false);
    } else if (!fresh && (kind == "X" || kind == "N")) {
        s.find(
            Hazard::relaxes_integrity,
            "domain " + name,
            "values that violate the domain are accepted from now on"
        );
    }
}

void set_volatility(Catalog& catalog, const std::string& function, bool steady) {
    if (!std::exchange(catalog.functions[function].is_volatile, !steady) && !steady) {
        // Any domain's default may call the function.
        for (const auto& [name, domain] : catalog.domains) {
            catalog.domains[name].volatile_default = domain.has_default;
        }
    }
}

void judge_create_function(Statement& s, Node node) {
    const std::string name = dotted(node["funcname"].strings());
    const bool known = s.catalog.functions.contains(name);
    Function& function = s.catalog.functions[name];
    for (const char* part : {"parameters", "returnType", "sql_body"}) {
        function.uses.merge(uses_in(node[part]));
    }
    std::string& body = function.bodies[node["parameters"].items().size()];
    body.clear();
    bool steady = false;
    for (const Node each : node["options"].items()) {
        if (each["defname"].text() == "as") {
            body = joined(each["arg"]["items"].strings());
        }
        if (each["defname"].text() == "volatility") {
            steady = each["arg"]["sval"].text() != "volatile";
        }
    }
    set_volatility(s.catalog, name, steady);
    if (!node["replace"].flag() || !known) {
        s.catalog.fresh_objects.insert("function " + name);
    }
}

void judge_create_trigger(Statement& s, Node node) {
    const std::string table = relation_name(node["relation"]);
    s.lock(table, Lock::share_row_exclusive);
    s.catalog.assume_relation(table).parts["trigger " + node["trigname"].text()] = {
        uses_in(node), node["args"].strings()};
    s.catalog.fresh_objects.insert(fmt::format("trigger {} on {}", node["trigname"].text(), table));
}

void judge_create_rule(Statement& s, Node node) {
    const std::string table = relation_name(node["relation"]);
    const Relation* const relation = s.catalog.relation(table);
    const std::string object = fmt::format("rule {} on {}", node["rulename"].text(), table);
    s.lock(table, Lock::access_exclusive);
    const bool is_view = relation != nullptr && relation->kind == RelationKind::view;
    if (node["instead"].flag() && !is_view && s.catalog.existing(table)) {
        s.find(Hazard::breaks_clients, object, "clients' writes behave differently from now on");
    }
    s.catalog.assume_relation(table).parts["rule " + node["rulename"].text()] = {uses_in(node)};
    s.catalog.fresh_objects.insert(object);
}

}  // namespace tapline::lint
