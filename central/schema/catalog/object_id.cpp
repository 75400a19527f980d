#include "central/schema/catalog/object_id.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

// The longer before what it begins with.
constexpr std::array<std::string_view, 29> object_kinds{
    "function of access method",
    "operator of access method",
    "operator class",
    "operator family",
    "materialized view",
    "foreign table",
    "foreign-data wrapper",
    "event trigger",
    "default privileges of",
    "user mapping for",
    "table",
    "index",
    "sequence",
    "view",
    "function",
    "procedure",
    "aggregate",
    "trigger",
    "rule",
    "policy",
    "type",
    "domain",
    "collation",
    "statistics",
    "publication",
    "extension",
    "schema",
    "server",
    "operator"};

/// Of objects that live in no schema.
constexpr std::array<std::string_view, 6> without_schema{
    "extension", "schema", "publication", "event trigger", "server", "foreign-data wrapper"};

}  // namespace

ObjectId::ObjectId() {
    static const auto none = std::make_shared<const Parts>();
    parts_ = none;
}

ObjectId::ObjectId(std::string text) {
    auto parts = std::make_shared<Parts>();
    parts->text = std::move(text);
    parts->parse();
    parts_ = std::move(parts);
}

std::string ObjectId::sql() const {
    return schema().empty() ? identifier(name()) : identifier(schema()) + "." + identifier(name());
}

ObjectId ObjectId::whole() const {
    return ObjectId(kind() + " " + qualified(schema(), name()));
}

void ObjectId::Parts::take_qualified(std::string_view& remaining) {
    schema = "public";
    name = take_identifier(remaining);
    if (take_prefix(remaining, ".")) {
        schema = std::exchange(name, take_identifier(remaining));
    }
}

void ObjectId::Parts::parse() {
    const auto* const known = std::ranges::find_if(object_kinds, [this](std::string_view each) {
        return text.starts_with(each) && text[each.size()] == ' ';
    });
    kind = known == object_kinds.end() ? text.substr(0, text.find(' ')) : std::string(*known);
    rest = text.substr(std::min(kind.size() + 1, text.size()));
    if (known == object_kinds.end()) {
        return;
    }
    std::string_view remaining = rest;
    if (kind == "trigger" || kind == "rule" || kind == "policy") {
        part_kind = std::exchange(kind, "");
        part = take_identifier(remaining);
        take_prefix(remaining, " on ");
        take_qualified(remaining);
        return;
    }
    if (std::ranges::contains(without_schema, kind)) {
        name = take_identifier(remaining);
        return;
    }
    take_qualified(remaining);
    for (const char* each : {"column", "constraint"}) {
        if (take_prefix(remaining, fmt::format(" {} ", each))) {
            part_kind = each;
            part = take_identifier(remaining);
        }
    }
    if (remaining.starts_with('(') && remaining.ends_with(')')) {
        arguments = remaining.substr(1, remaining.size() - 2);
    }
}

}  // namespace tapline::catalog
