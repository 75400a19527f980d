#include "central/schema/autogenerate/model/schema.hpp"

#include <algorithm>
#include <array>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"

namespace tapline::draft {

namespace {

// What Ledger::bootstrap, HalfDoneLedger::bootstrap and write_accepted create.
constexpr std::array<std::string_view, 6> own_objects{
    "table alembic_version",
    "table tapline.alembic_version",
    "table tapline.revision_log",
    "table tapline.revision_progress",
    "table tapline.accepted_difference",
    "schema tapline"};

std::vector<ObjectId> parts_with_prefix(
    const catalog::Objects& objects, const ObjectId& container, const std::string& prefix
) {
    std::vector<ObjectId> parts;
    for (auto each = objects.lower_bound(prefix);
         each != objects.end() && each->first.text().starts_with(prefix);
         ++each) {
        if (each->second.of == container) {
            parts.push_back(each->first);
        }
    }
    return parts;
}

bool is_covered(const catalog::Objects& objects, const ObjectId& object, const ObjectIds& names) {
    const auto found = objects.find(object);
    return found != objects.end() &&
           (names.contains(object) || is_covered(objects, found->second.of, names) ||
            is_covered(objects, found->second.follows, names));
}

}  // namespace

const catalog::Object& Schema::at(const std::string& object) const {
    static const catalog::Object none;
    const auto found = objects.find(object);
    return found == objects.end() ? none : found->second;
}

std::string Schema::value(const std::string& object, const std::string& attribute) const {
    return catalog::value_of(at(object).attributes, attribute);
}

std::vector<ObjectId> Schema::columns_of(const ObjectId& table) const {
    std::vector<ObjectId> columns = parts_with_prefix(objects, table, table.text() + " column ");
    std::ranges::stable_sort(columns, {}, [this](const ObjectId& column) {
        return position_of(column);
    });
    return columns;
}

int Schema::position_of(const ObjectId& column) const {
    const std::string position = catalog::value_of(at(column).details, "position");
    return position.empty() ? 0 : std::stoi(position);
}

bool Schema::is_unique(const ObjectId& object) const {
    const std::string definition = value(object, "definition");
    return definition.starts_with("PRIMARY KEY") || definition.starts_with("UNIQUE") ||
           definition.starts_with("CREATE UNIQUE");
}

ObjectId Schema::identity_sequence(const ObjectId& column) const {
    if (value(column, "identity").empty()) {
        return {};
    }
    const std::vector<ObjectId> sequences = parts_with_prefix(objects, column, "sequence ");
    return sequences.empty() ? ObjectId() : sequences.back();
}

bool Schema::is_identity_sequence(const ObjectId& object) const {
    return identity_sequence(at(object).of) == object;
}

bool Schema::is_partitioned(const ObjectId& table) const {
    return at(table).attributes.contains("partition key");
}

std::vector<ObjectId> Schema::parents_of(const ObjectId& table) const {
    std::vector<ObjectId> parents;
    for (const std::string& parent :
         split_list(value(table, "partition of") + value(table, "inherits"))) {
        parents.push_back(ObjectId("table " + parent).whole());
    }
    return parents;
}

void drop_own_objects(catalog::Objects& objects) {
    std::erase_if(objects, [&](const auto& each) {
        // A sequence is a part of a column, which is a part of its table.
        const ObjectId& container = each.second.of;
        return std::ranges::contains(own_objects, each.first.text()) ||
               std::ranges::contains(own_objects, container.text()) ||
               (container.part_kind() == "column" &&
                std::ranges::contains(own_objects, container.whole().text()));
    });
}

void take_over(catalog::Objects& objects, const catalog::Objects& source, const ObjectIds& names) {
    const catalog::Objects before = objects;
    std::erase_if(objects, [&](const auto& each) { return is_covered(before, each.first, names); });
    for (const auto& [name, object] : source) {
        if (is_covered(source, name, names) || is_covered(before, name, names)) {
            objects[name] = object;
        }
    }
}

}  // namespace tapline::draft
