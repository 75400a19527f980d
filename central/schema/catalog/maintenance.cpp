#include "central/schema/catalog/maintenance.hpp"

#include <set>
#include <string_view>

#include "central/schema/catalog/default_value.hpp"
#include "central/schema/catalog/names.hpp"

namespace tapline::catalog {

namespace {

std::string_view value_of(const Object& object, const char* attribute) {
    const auto found = object.attributes.find(attribute);
    return found == object.attributes.end() ? std::string_view() : found->second;
}

/// Of a table that time or data divides. DEFAULT and hash partitions are as many as somebody chose.
bool is_rolling(const Object& table) {
    const std::string_view bound = value_of(table, "partition bound");
    return bound.starts_with("FOR VALUES FROM ") || bound.starts_with("FOR VALUES IN ");
}

/// Whether a partition that only `side` has hangs below a table that both have.
bool comes_and_goes(const Object& table, const Objects& side, const Objects& other) {
    for (const Object* at = &table; is_rolling(*at);) {
        const std::string parent = "table " + without_public(value_of(*at, "partition of"));
        const auto above = side.find(parent);
        if (above == side.end() || value_of(*at, "owner") != value_of(above->second, "owner") ||
            value_of(*at, "persistence") != value_of(above->second, "persistence")) {
            return false;
        }
        if (other.contains(parent)) {
            return true;
        }
        at = &above->second;
    }
    return false;
}

void drop_with_parts(Objects& objects, std::set<std::string> names) {
    while (!names.empty()) {
        std::set<std::string> parts;
        std::erase_if(objects, [&](const auto& each) {
            const bool is_part = names.contains(each.second.of);
            if (is_part) {
                parts.insert(each.first);
            }
            return is_part || names.contains(each.first);
        });
        names = std::move(parts);
    }
}

void drop_partitions(Objects& side, const Objects& other) {
    std::set<std::string> gone;
    for (const auto& [name, object] : side) {
        if (!other.contains(name) && comes_and_goes(object, side, other)) {
            gone.insert(name);
        }
    }
    drop_with_parts(side, std::move(gone));
}

/// Of a column or a domain.
bool has_same_default(const Object& one, const Object& other) {
    const std::string_view type = value_of(one, "type");
    return !type.empty() && type == value_of(other, "type") && one.attributes.contains("default") &&
           other.attributes.contains("default") &&
           same_default(type, value_of(one, "default"), value_of(other, "default"));
}

}  // namespace

void leave_out_upkeep(Catalog& expected, Catalog& found) {
    drop_partitions(found.objects, expected.objects);
    drop_partitions(expected.objects, found.objects);
    for (auto& [name, object] : found.objects) {
        const auto before = expected.objects.find(name);
        if (before == expected.objects.end()) {
            continue;
        }
        Attributes& was = before->second.attributes;
        for (Attributes* attributes : {&was, &object.attributes}) {
            attributes->erase("clustered");
            if (name.starts_with("extension ")) {
                attributes->erase("version");
            }
        }
        if (has_same_default(before->second, object)) {
            object.attributes["default"] = was["default"];
        }
        if (!object.attributes.contains("populated")) {
            was.erase("populated");
        }
    }
}

}  // namespace tapline::catalog
