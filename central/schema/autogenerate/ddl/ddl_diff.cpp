#include "central/schema/autogenerate/ddl/ddl_diff.hpp"

#include <algorithm>
#include <vector>

#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

std::string value_or(
    const catalog::Attributes& attributes, const std::string& name, std::string_view fallback
) {
    const auto found = attributes.find(name);
    return found == attributes.end() ? std::string(fallback) : found->second;
}

/// Object names leave out `public.`, but that schema needn't be on the search path.
std::string qualify_type(const Diff& diff, const std::string& type) {
    const std::string qualified = "public." + type;
    const std::string arguments = diff.value("arguments") + ",";
    const bool is_public = arguments.find(qualified + ",") != std::string::npos ||
                           arguments.find(qualified + " ") != std::string::npos ||
                           diff.schema.at("type " + type).home == "public" ||
                           diff.schema.at("domain " + type).home == "public";
    return is_public ? qualified : type;
}

std::string cast_reference(const Diff& diff) {
    const std::string types(trimmed(diff.id.rest(), "()"));
    const std::size_t as = find_keyword(types, "AS");
    return fmt::format(
        "CAST ({} AS {})",
        qualify_type(diff, types.substr(0, as - 1)),
        qualify_type(diff, types.substr(as + 3))
    );
}

}  // namespace

Diff::Diff(const Schema& target, const ObjectId& key, catalog::Attributes previous)
    : schema(target), id(key), before(std::move(previous)), after(target.at(key).attributes) {}

std::string Diff::value(const std::string& name, std::string_view fallback) const {
    return value_or(after, name, fallback);
}

std::string Diff::old_value(const std::string& name, std::string_view fallback) const {
    return value_or(before, name, fallback);
}

std::string Diff::detail(const std::string& name, std::string_view fallback) const {
    return value_or(schema.at(id).details, name, fallback);
}

std::string Diff::clause(const std::string& keywords, const std::string& name) const {
    return has(name) ? keywords + value(name) : "";
}

bool Diff::changed(const std::string& name) const {
    return has(name) != had(name) || value(name) != old_value(name);
}

bool Diff::changed_except(std::initializer_list<std::string_view> names) const {
    const auto all = catalog::attribute_names(before, after);
    return std::any_of(all.begin(), all.end(), [&](const std::string& name) {
        return changed(name) && !std::ranges::contains(names, name) && name != "owner" &&
               name != "privileges" && name != "comment";
    });
}

Diff Diff::with_applied(std::initializer_list<const char*> names) const {
    Diff rest = *this;
    for (const char* name : names) {
        if (has(name)) {
            rest.before[name] = value(name);
        } else {
            rest.before.erase(name);
        }
    }
    return rest;
}

const std::string& Diff::kind() const {
    return id.part_kind().empty() ? id.kind() : id.part_kind();
}

std::string Diff::argument_types() const {
    std::vector<std::string> types = split_list(id.arguments());
    for (std::string& type : types) {
        type = qualify_type(*this, type);
    }
    return joined(types);
}

std::string Diff::reference() const {
    const std::string keyword = upper_case(kind());
    if (kind() == "column") {
        return fmt::format("COLUMN {}.{}", id.sql(), identifier(id.part()));
    }
    if (!id.part_kind().empty()) {
        return fmt::format("{} {} ON {}", keyword, identifier(id.part()), id.sql());
    }
    if (kind() == "function" || kind() == "procedure") {
        return fmt::format("{} {}({})", keyword, id.sql(), argument_types());
    }
    if (kind() == "aggregate") {
        return fmt::format("AGGREGATE {}({})", id.sql(), value("arguments", "*"));
    }
    if (kind() == "operator") {
        return fmt::format(
            "OPERATOR {}.{} ({})", identifier(id.schema()), id.name(), argument_types()
        );
    }
    if (kind() == "cast") {
        return cast_reference(*this);
    }
    if (kind() == "foreign-data wrapper") {
        return "FOREIGN DATA WRAPPER " + id.sql();
    }
    return keyword + " " + id.sql();
}

std::string comment_sql(
    const Diff& diff, const std::string& reference, const std::string& attribute
) {
    if (!diff.changed(attribute)) {
        return {};
    }
    return statement(
        "COMMENT ON {} IS {}",
        reference,
        diff.has(attribute) ? literal(diff.value(attribute)) : "NULL"
    );
}

}  // namespace tapline::draft::ddl
