#include "central/schema/autogenerate/model/schema.hpp"

#include <algorithm>
#include <array>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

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

std::vector<std::string> parts_with_prefix(
    const catalog::Objects& objects, const std::string& container, const std::string& prefix
) {
    std::vector<std::string> parts;
    for (auto each = objects.lower_bound(prefix);
         each != objects.end() && each->first.starts_with(prefix);
         ++each) {
        if (each->second.of == container) {
            parts.push_back(each->first);
        }
    }
    return parts;
}

bool is_covered(
    const catalog::Objects& objects, const std::string& object, const ObjectNames& names
) {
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

std::vector<std::string> Schema::columns_of(const std::string& table) const {
    std::vector<std::string> columns = parts_with_prefix(objects, table, table + " column ");
    std::ranges::stable_sort(columns, {}, [this](const std::string& column) {
        return position_of(column);
    });
    return columns;
}

int Schema::position_of(const std::string& column) const {
    const std::string position = catalog::value_of(at(column).details, "position");
    return position.empty() ? 0 : std::stoi(position);
}

bool Schema::is_unique(const std::string& object) const {
    const std::string definition = value(object, "definition");
    return definition.starts_with("PRIMARY KEY") || definition.starts_with("UNIQUE") ||
           definition.starts_with("CREATE UNIQUE");
}

std::string Schema::identity_sequence(const std::string& column) const {
    if (value(column, "identity").empty()) {
        return {};
    }
    const std::vector<std::string> sequences = parts_with_prefix(objects, column, "sequence ");
    return sequences.empty() ? std::string() : sequences.back();
}

bool Schema::is_identity_sequence(const std::string& object) const {
    return identity_sequence(at(object).of) == object;
}

bool Schema::is_partitioned(const std::string& table) const {
    return at(table).attributes.contains("partition key");
}

std::vector<std::string> Schema::parents_of(const std::string& table) const {
    std::vector<std::string> parents =
        split_list(value(table, "partition of") + value(table, "inherits"));
    for (std::string& parent : parents) {
        parent = read_word(parent.insert(0, "table ")).whole();
    }
    return parents;
}

void drop_own_objects(catalog::Objects& objects) {
    std::erase_if(objects, [&](const auto& each) {
        // A sequence is a part of a column, which is a part of its table.
        const Word container = read_word(each.second.of);
        return has_item(own_objects, each.first) || has_item(own_objects, each.second.of) ||
               (container.part_kind == "column" && has_item(own_objects, container.whole()));
    });
}

void take_over(
    catalog::Objects& objects, const catalog::Objects& source, const ObjectNames& names
) {
    const catalog::Objects before = objects;
    std::erase_if(objects, [&](const auto& each) { return is_covered(before, each.first, names); });
    for (const auto& [name, object] : source) {
        if (is_covered(source, name, names) || is_covered(before, name, names)) {
            objects[name] = object;
        }
    }
}

}  // namespace tapline::draft
