#include "central/schema/catalog/maintenance.hpp"

#include "central/schema/catalog/default_value.hpp"
#include "central/schema/catalog/names.hpp"

namespace tapline::catalog {

namespace {

/// Jobs rotate range and list partitions. DEFAULT and hash partitions are part of the design.
bool is_rolling(const Object& table) {
    const std::string bound = value_of(table.attributes, "partition bound");
    return bound.starts_with("FOR VALUES FROM ") || bound.starts_with("FOR VALUES IN ");
}

/// Whether a partition that only `side` has hangs below a table that both have.
bool is_rotated_partition(const Object& table, const Objects& side, const Objects& other) {
    for (const Object* at = &table; is_rolling(*at);) {
        const std::string parent =
            "table " + without_public(value_of(at->attributes, "partition of"));
        const auto parent_entry = side.find(parent);
        if (parent_entry == side.end() ||
            value_of(at->attributes, "owner") !=
                value_of(parent_entry->second.attributes, "owner") ||
            value_of(at->attributes, "persistence") !=
                value_of(parent_entry->second.attributes, "persistence")) {
            return false;
        }
        if (other.contains(parent)) {
            return true;
        }
        at = &parent_entry->second;
    }
    return false;
}

void drop_partitions(Objects& side, const Objects& other) {
    ObjectIds rotated;
    for (const auto& [name, object] : side) {
        if (!other.contains(name) && is_rotated_partition(object, side, other)) {
            rotated.insert(name);
        }
    }
    drop_with_parts(side, std::move(rotated));
}

/// Compares two columns or two domains.
bool has_same_default(const Object& object, const Object& other) {
    const std::string type = value_of(object.attributes, "type");
    return !type.empty() && type == value_of(other.attributes, "type") &&
           object.attributes.contains("default") && other.attributes.contains("default") &&
           same_default(
               type, value_of(object.attributes, "default"), value_of(other.attributes, "default")
           );
}

}  // namespace

void ignore_maintenance(Catalog& expected, Catalog& found) {
    drop_partitions(found.objects, expected.objects);
    drop_partitions(expected.objects, found.objects);
    for (auto& [name, object] : found.objects) {
        const auto before = expected.objects.find(name);
        if (before == expected.objects.end()) {
            continue;
        }
        Attributes& expected_attributes = before->second.attributes;
        for (Attributes* attributes : {&expected_attributes, &object.attributes}) {
            attributes->erase("clustered");
            if (name.kind() == "extension") {
                attributes->erase("version");
            }
        }
        if (has_same_default(before->second, object)) {
            object.attributes["default"] = expected_attributes["default"];
        }
        if (!object.attributes.contains("populated")) {
            expected_attributes.erase("populated");
        }
    }
}

}  // namespace tapline::catalog
