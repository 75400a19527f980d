#include "central/schema/rekey/in_place_plan.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/mentions.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/catalog/names.hpp"

namespace tapline::rekey {

namespace {

using catalog::ObjectId;

ObjectId column_object(const std::string& table, const std::string& column) {
    return ObjectId(fmt::format(
        "{} column {}", ObjectId("table " + table).whole(), catalog::quoted(bare(column))
    ));
}

/// A sequence keeps a bound that isn't the limit of a narrower type, because somebody chose it.
catalog::Attributes as_bigint(catalog::Attributes attributes) {
    attributes["type"] = "bigint";
    if (std::ranges::contains(
            Names{"32767", "2147483647"}, catalog::value_of(attributes, "maximum")
        )) {
        attributes["maximum"] = "9223372036854775807";
    }
    if (std::ranges::contains(
            Names{"-32768", "-2147483648"}, catalog::value_of(attributes, "minimum")
        )) {
        attributes["minimum"] = "-9223372036854775808";
    }
    return attributes;
}

class InPlacePlanner {
  public:
    InPlacePlanner(const Schema& schema, const draft::Schema& catalog)
        : schema_(schema), catalog_(catalog) {
        for (const auto& [name, table] : schema.tables) {
            for (const ForeignKey& key : table.references) {
                for (std::size_t i = 0; i < key.columns.size(); ++i) {
                    const ObjectId child = column_object(name, key.columns[i]);
                    followers_[column_object(key.parent, key.parent_columns[i])].insert(child);
                    references_.insert(child);
                }
            }
        }
        for (const auto& [name, object] : catalog.objects) {
            if (name.kind() == "sequence") {
                sequences_[object.of].insert(name);
            } else if (!object.follows.empty()) {
                // A column has one type in a table and all its partitions or children.
                followers_[object.follows].insert(name);
                followers_[name].insert(object.follows);
            }
        }
        for (const auto& [column, used] : catalog.default_dependencies) {
            for (const ObjectId& object : used) {
                if (object.kind() == "sequence") {
                    sequences_[column].insert(object);
                }
            }
        }
    }

    InPlacePlan make(const Names& wanted) {
        for (const auto& [name, table] : schema_.tables) {
            if (wanted.empty() ? !is_framework_table(name) : std::ranges::contains(wanted, name)) {
                add_key(name);
            }
        }
        plan_.conversion.type = "bigint";
        for (const auto& [name, table] : schema_.tables) {
            const bool is_rewritten = add_member(name);
            plan_.bytes += is_rewritten ? table.bytes : 0;
            if (std::ranges::contains(wanted, name) && !is_rewritten &&
                !std::ranges::contains(plan_.keys, name) &&
                std::ranges::count(plan_.refused, name, &Remark::table) == 0) {
                plan_.refused.push_back(
                    {"no_integer_key",
                     name,
                     "the table has no integer key of its own that is narrower than bigint"}
                );
            }
        }
        number_keys();
        return std::move(plan_);
    }

  private:
    /// In a composite key, only a column that a sequence fills can run out.
    [[nodiscard]] std::vector<ObjectId> own_key_columns(const std::string& name) const {
        const Table& table = schema_.tables.at(name);
        const Names columns = table.primary() != nullptr ? table.primary()->columns : Names{};
        std::vector<ObjectId> own;
        for (const std::string& column : columns) {
            const ObjectId object = column_object(name, column);
            if (table.column(column)->is_integer() && !references_.contains(object) &&
                (columns.size() == 1 || sequences_.contains(object))) {
                own.push_back(object);
            }
        }
        return own;
    }

    /// Adds the columns that hold the same values, and their sequences.
    [[nodiscard]] std::vector<ObjectId> with_followers(std::vector<ObjectId> objects) const {
        const auto is_new = [&](const ObjectId& object) {
            return !std::ranges::contains(objects, object);
        };
        for (std::size_t i = 0; i < objects.size(); ++i) {
            for (const draft::Dependencies* links : {&followers_, &sequences_}) {
                if (const auto linked = links->find(objects[i]); linked != links->end()) {
                    std::ranges::copy_if(linked->second, std::back_inserter(objects), is_new);
                }
            }
        }
        return objects;
    }

    void add_key(const std::string& table) {
        const std::vector<ObjectId> own = own_key_columns(table);
        std::vector<ObjectId> narrow = with_followers(own);
        std::erase_if(narrow, [this](const ObjectId& object) {
            const catalog::Attributes& attributes = catalog_.at(object).attributes;
            return plan_.objects.contains(object) || as_bigint(attributes) == attributes;
        });
        for (const ObjectId& object : narrow) {
            if (const auto refusal = refusal_for(table, object)) {
                plan_.refused.push_back(*refusal);
                return;
            }
        }
        for (const ObjectId& object : narrow) {
            plan_.objects.insert(object);
            key_of_[object] = own.front();
        }
        if (!narrow.empty()) {
            plan_.keys.push_back(table);
        }
    }

    [[nodiscard]] std::optional<Remark> refusal_for(
        const std::string& table, const ObjectId& object
    ) const {
        if (object.kind() == "sequence") {
            return std::nullopt;
        }
        const auto refusal = [&](const char* code, const std::string& why) {
            return Remark{code, table, fmt::format("{}.{} {}", object.sql(), object.part(), why)};
        };
        if (std::ranges::any_of(schema_.on_the_wire, [&](const sql::ColumnPattern& wire) {
                return wire.matches(object.name(), object.part());
            })) {
            return refusal("on_the_wire", "is the number that the taps report");
        }
        if (const Column typed{object, catalog_.value(object, "type")}; !typed.is_integer()) {
            return refusal("unsupported", "has the type " + typed.type);
        }
        const std::string partition_key = catalog_.value(object.whole(), "partition key");
        if (draft::mentions_in(partition_key).contains(object.part())) {
            return refusal("unsupported", "is in a partition key, whose type can't be altered");
        }
        return std::nullopt;
    }

    /// Returns whether any column of the table changes.
    bool add_member(const std::string& table) {
        Member member;
        member.name = table;
        member.number = static_cast<int>(plan_.conversion.members.size()) + 1;
        for (const Column& column : schema_.tables.at(table).columns) {
            const ObjectId object = column_object(table, column.name);
            if (plan_.objects.contains(object)) {
                const bool is_key = key_of_.at(object) == object;
                member.has_key = member.has_key || is_key;
                member.pairs.insert(
                    is_key ? member.pairs.begin() : member.pairs.end(),
                    {column.name, column.name, 0}
                );
            }
        }
        if (!member.pairs.empty()) {
            plan_.conversion.members.push_back(member);
        }
        return !member.pairs.empty();
    }

    /// The table of a key that is a bigint already may be no member.
    void number_keys() {
        std::vector<Member>& members = plan_.conversion.members;
        for (Member& member : members) {
            for (Pair& pair : member.pairs) {
                const ObjectId& key = key_of_.at(column_object(member.name, pair.old_column));
                const auto owner = std::ranges::find(members, key.sql(), &Member::name);
                pair.key = owner == members.end() ? member.number : owner->number;
            }
        }
    }

    const Schema& schema_;
    const draft::Schema& catalog_;
    draft::Dependencies followers_;
    draft::Dependencies sequences_;
    draft::ObjectIds references_;
    std::map<ObjectId, ObjectId> key_of_;
    InPlacePlan plan_;
};

}  // namespace

InPlacePlan plan_in_place(const Schema& schema, const draft::Schema& catalog, const Names& wanted) {
    return InPlacePlanner(schema, catalog).make(wanted);
}

draft::Schema widened(draft::Schema catalog, const draft::ObjectIds& objects) {
    for (auto& [name, object] : catalog.objects) {
        // The revisions may have partitions that a job has dropped from the live database.
        if (objects.contains(name) || objects.contains(object.follows)) {
            object.attributes = as_bigint(object.attributes);
        }
    }
    return catalog;
}

}  // namespace tapline::rekey
