// Enums, composite types, ranges, domains and collations.
#include <algorithm>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

using List = std::vector<std::string>;

List missing_from(const List& list, List items) {
    std::erase_if(items, [&](const std::string& item) {
        return std::ranges::contains(list, item);
    });
    return items;
}

Alteration alter_enum(const Diff& type) {
    const List old_labels = split_list(type.old_value("values"));
    auto next = old_labels.begin();
    std::string sql;
    for (const std::string& label : split_list(type.value("values"))) {
        if (next != old_labels.end() && label == *next) {
            ++next;
            continue;
        }
        sql += statement(
            "ALTER {} ADD VALUE IF NOT EXISTS {}{}",
            type.reference(),
            label,
            next == old_labels.end() ? "" : " BEFORE " + *next
        );
    }
    return next == old_labels.end() ? Alteration(sql) : std::nullopt;
}

/// Returns the name in a definition such as "width numeric(6,2)", still quoted.
std::string field_name(const std::string& definition) {
    std::string_view rest = definition;
    static_cast<void>(catalog::take_identifier(rest));
    return definition.substr(0, definition.size() - rest.size());
}

List field_names(const std::string& definitions) {
    List names = split_list(definitions);
    std::ranges::transform(names, names.begin(), field_name);
    return names;
}

/// Parses lines of "name: comment". A comment may continue on further lines.
catalog::Attributes parse_field_comments(const catalog::Attributes& type) {
    const List names = field_names(catalog::value_of(type, "attributes"));
    std::string text = "\n" + catalog::value_of(type, "attribute comments");
    catalog::Attributes comments;
    for (auto name = names.rbegin(); name != names.rend(); ++name) {
        const std::string marker = fmt::format("\n{}: ", *name);
        if (const std::size_t start = text.rfind(marker); start != std::string::npos) {
            comments[*name] = text.substr(start + marker.size());
            text.resize(start);
        }
    }
    return comments;
}

std::string field_comments(const Diff& type) {
    Diff comments(type.schema, type.id, parse_field_comments(type.before));
    comments.after = parse_field_comments(type.after);
    std::string sql;
    for (const std::string& name : field_names(type.value("attributes"))) {
        sql += comment_sql(comments, fmt::format("COLUMN {}.{}", type.id.sql(), name), name);
    }
    return sql;
}

/// PostgreSQL can't reorder attributes, or retype one while a column has the composite type.
Alteration alter_composite(const Diff& type) {
    const List fields = split_list(type.value("attributes"));
    const List names = field_names(type.value("attributes"));
    auto next = fields.begin();
    std::string sql;
    for (const std::string& field : split_list(type.old_value("attributes"))) {
        if (!std::ranges::contains(names, field_name(field))) {
            sql += statement("ALTER {} DROP ATTRIBUTE {}", type.reference(), field_name(field));
        } else if (next != fields.end() && field == *next) {
            ++next;
        } else {
            return std::nullopt;
        }
    }
    for (; next != fields.end(); ++next) {
        sql += statement("ALTER {} ADD ATTRIBUTE {}", type.reference(), *next);
    }
    return sql + field_comments(type);
}

std::string range_options(const Diff& type) {
    std::string sql = type.clause("subtype = ", "subtype");
    if (type.has("operator class")) {
        sql += ", subtype_opclass = " + identifier(type.value("operator class"));
    }
    sql += type.clause(", collation = ", "collation");
    sql += type.clause(", canonical = ", "canonical");
    sql += type.clause(", subtype_diff = ", "subtype difference");
    return sql + type.clause(", multirange_type_name = ", "multirange");
}

/// A domain has each check in an attribute "constraint NAME". Returns the names of both sides.
List domain_checks(const Diff& domain) {
    List names;
    for (const std::string& attribute : catalog::attribute_names(domain.before, domain.after)) {
        std::string_view name = attribute;
        if (take_prefix(name, "constraint ") && !name.ends_with(" comment")) {
            names.emplace_back(name);
        }
    }
    return names;
}

std::string alter_domain_check(Diff domain, const std::string& check) {
    const std::string attribute = "constraint " + check;
    const std::string constraint = "CONSTRAINT " + identifier(check);
    std::string sql;
    if (domain.old_value(attribute) == domain.value(attribute) + " NOT VALID") {
        sql = statement("ALTER {} VALIDATE {}", domain.reference(), constraint);
    } else if (domain.changed(attribute)) {
        if (domain.had(attribute)) {
            sql += statement("ALTER {} DROP {}", domain.reference(), constraint);
            domain.before.erase(attribute + " comment");
        }
        if (domain.has(attribute)) {
            sql += statement(
                "ALTER {} ADD {} {}", domain.reference(), constraint, domain.value(attribute)
            );
        }
    }
    return sql +
           comment_sql(domain, constraint + " ON " + domain.reference(), attribute + " comment");
}

}  // namespace

std::string create_type(const Diff& type) {
    const std::string kind = type.value("kind");
    if (kind == "enum") {
        return statement("CREATE {} AS ENUM ({})", type.reference(), type.value("values"));
    }
    if (kind == "composite") {
        return statement("CREATE {} AS ({})", type.reference(), type.value("attributes")) +
               field_comments(type);
    }
    if (kind == "range") {
        return statement("CREATE {} AS RANGE ({})", type.reference(), range_options(type));
    }
    return kind == "shell" ? statement("CREATE {}", type.reference()) : "";
}

Alteration alter_type(const Diff& type) {
    if (type.changed_except({"values", "attributes", "attribute comments"})) {
        return std::nullopt;
    }
    return type.value("kind") == "enum" ? alter_enum(type) : alter_composite(type);
}

std::string type_data_loss(const Diff& type) {
    const List labels =
        missing_from(split_list(type.value("values")), split_list(type.old_value("values")));
    if (!labels.empty()) {
        return fmt::format(
            "the enum loses {}: rows that have such a value must be updated first", joined(labels)
        );
    }
    if (type.value("kind") != "enum" && !alter_type(type)) {
        return "the type is recreated and its values are converted through text, by position: "
               "check that they keep their meaning";
    }
    const List fields = missing_from(
        field_names(type.value("attributes")), field_names(type.old_value("attributes"))
    );
    return fields.empty() ? "" : "every stored value of the type loses " + joined(fields);
}

std::string create_domain(const Diff& domain) {
    std::string definition = domain.value("type") + domain.clause(" COLLATE ", "collation") +
                             domain.clause(" DEFAULT ", "default");
    definition += domain.has("not null") ? " NOT NULL" : "";
    Diff remaining = domain;
    std::string alterations;
    for (const std::string& check : domain_checks(domain)) {
        const std::string attribute = "constraint " + check;
        if (!domain.value(attribute).ends_with(" NOT VALID")) {
            definition +=
                fmt::format("\n    CONSTRAINT {} {}", identifier(check), domain.value(attribute));
            remaining.before[attribute] = domain.value(attribute);
        }
        alterations += alter_domain_check(remaining, check);
    }
    return statement("CREATE {} AS {}", domain.reference(), definition) + alterations;
}

Alteration alter_domain(const Diff& domain) {
    if (domain.changed("type") || domain.changed("collation")) {
        return std::nullopt;
    }
    std::string sql;
    if (domain.changed("default")) {
        sql += statement(
            "ALTER {} {}",
            domain.reference(),
            domain.has("default") ? domain.clause("SET DEFAULT ", "default") : "DROP DEFAULT"
        );
    }
    if (domain.changed("not null")) {
        sql += statement(
            "ALTER {} {} NOT NULL", domain.reference(), domain.has("not null") ? "SET" : "DROP"
        );
    }
    for (const std::string& check : domain_checks(domain)) {
        sql += alter_domain_check(domain, check);
    }
    return sql;
}

std::string create_collation(const Diff& collation) {
    const std::string provider = collation.value("provider");
    const std::string locale = literal(collation.value("locale"));
    std::string options = "provider = " + (provider == "b" ? "builtin" : provider);
    if (collation.has("ctype")) {
        options += fmt::format(
            ", lc_collate = {}, lc_ctype = {}", locale, literal(collation.value("ctype"))
        );
    } else {
        options += ", locale = " + locale;
    }
    options += collation.has("deterministic") ? ", deterministic = false" : "";
    options += collation.has("rules") ? ", rules = " + literal(collation.value("rules")) : "";
    return statement("CREATE {} ({})", collation.reference(), options);
}

}  // namespace tapline::draft::ddl
