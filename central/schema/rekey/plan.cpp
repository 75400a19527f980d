#include "central/schema/rekey/plan.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::rekey {

namespace {

using ColumnId = std::pair<std::string, std::string>;  ///< table and column

constexpr std::string_view framework_prefixes[] = {
    "django_", "active_storage_", "action_text_", "knex_migrations", "__drizzle_"};
constexpr std::string_view framework_names[] = {
    "auth_group",
    "auth_group_permissions",
    "auth_permission",
    "auth_user",
    "auth_user_groups",
    "auth_user_user_permissions",
    "databasechangeloglock",
    "flyway_schema_history",
    "goose_db_version",
    "migrations",
    "mikro_orm_migrations",
    "pgmigrations",
    "phinxlog",
    "schema_migrations",
    "schema_version",
    "south_migrationhistory",
    "_sqlx_migrations"};

std::string new_column_name(const Table& table, const std::string& column, bool uuid) {
    const std::string name = bare(column);
    const std::string suffix = uuid ? "_uuid" : "_big";
    if (uuid && (name == "id" || name.ends_with("_id")) && name.size() + 2 <= max_name_bytes) {
        std::string usual = clipped_name(name.substr(0, name.size() - 2) + "uuid");
        // If there is an integer `host` beside `host_id`, it may need the name `host_uuid` itself.
        const Column* rival =
            name.size() > 3 ? table.column(clipped_name(name.substr(0, name.size() - 3))) : nullptr;
        if (table.column(usual) == nullptr && (rival == nullptr || !rival->is_integer())) {
            return usual;
        }
    }
    const std::string other = clipped_name(name + suffix);
    return name.size() + suffix.size() <= max_name_bytes && table.column(other) == nullptr ? other
                                                                                           : "";
}

class Planner {
  public:
    Planner(const Schema& schema, const std::string& type, const std::string& name)
        : schema_(schema) {
        plan_.conversion = {name, type, {}};
        for (const auto& [child, table] : schema.tables) {
            for (const ForeignKey& key : table.references) {
                for (std::size_t i = 0; i < key.columns.size(); ++i) {
                    links_.push_back({{child, key.columns[i]}, {key.parent, key.parent_columns[i]}}
                    );
                }
            }
        }
    }

    Plan make(const Names& wanted) {
        for (const auto& [name, table] : schema_.tables) {
            if (wanted.empty() || std::ranges::contains(wanted, name)) {
                take_key(name, !wanted.empty());
            }
        }
        // A child that was named together with its parent is converted after all.
        std::erase_if(plan_.refused, [this](const Remark& refusal) {
            return refusal.code == "borrowed_key" && parents_.contains(refusal.table);
        });
        if (parents_.size() > max_tables) {
            throw Error(
                ErrorKind::refused,
                "too_many_tables",
                fmt::format(
                    "these keys are in {} tables, and the limit is {}", parents_.size(), max_tables
                ),
                "name fewer tables, and convert the others afterwards"
            );
        }
        put_in_order();
        for (Member& member : plan_.conversion.members) {
            add_pairs(member);
            add_twins(member);
            add_notes(member);
            note_column_order(member);
        }
        form_groups();
        return std::move(plan_);
    }

  private:
    struct Link {
        ColumnId child;
        ColumnId parent;
    };

    [[nodiscard]] bool is_uuid() const { return plan_.conversion.is_uuid(); }

    void take_key(const std::string& name, bool named) {
        const auto refuse = [&](const char* code, const std::string& why) {
            plan_.refused.push_back({code, name, why});
        };
        const Table& table = schema_.tables.at(name);
        const Names columns = table.primary() != nullptr ? table.primary()->columns : Names{};
        const Column* key = columns.empty() ? nullptr : table.column(columns[0]);
        if (key == nullptr || !key->is_integer() || is_converted({name, key->name})) {
            if (named) {
                refuse("no_integer_key", "the table has no integer primary key to convert");
            }
            return;
        }
        if (!named && is_framework_table(name)) {
            plan_.framework_tables.push_back(name);
            return;
        }
        if (!table.obstacle.empty()) {
            return refuse("unsupported", "the table " + table.obstacle);
        }
        const ColumnId own{name, key->name};
        if (columns.size() > 1 || std::ranges::count(links_, own, &Link::child) > 0) {
            return refuse(
                "borrowed_key",
                "its primary key is composite or refers to another table. Only the key's foreign "
                "key columns are converted, together with their parent table"
            );
        }
        const std::vector<ColumnId> places = holders_of(own);
        for (const ColumnId& place : places) {
            const std::string column = place.first + "." + place.second;
            if (is_on_the_wire(place)) {
                return refuse("on_the_wire", column + " is the number that the taps report");
            }
            if (const std::string why = obstacle_at(place, places); !why.empty()) {
                return refuse("unsupported", fmt::format("{} {}", column, why));
            }
        }
        for (const ColumnId& place : places) {
            keys_[place] = own;
            parents_[place.first].insert(name);
        }
    }

    /// The key first, then every column that refers to it, also through other columns.
    [[nodiscard]] std::vector<ColumnId> holders_of(const ColumnId& key) const {
        std::vector<ColumnId> places{key};
        for (std::size_t i = 0; i < places.size(); ++i) {
            for (const Link& link : links_) {
                if (link.parent == places[i] && !std::ranges::contains(places, link.child)) {
                    places.push_back(link.child);
                }
            }
        }
        return places;
    }

    /// A bigint key still runs out while a column that refers to it is narrower.
    [[nodiscard]] bool is_converted(const ColumnId& key) const {
        return std::ranges::all_of(holders_of(key), [this](const ColumnId& place) {
            return schema_.tables.at(place.first).column(place.second)->type ==
                   plan_.conversion.type;
        });
    }

    [[nodiscard]] bool is_on_the_wire(const ColumnId& place) const {
        return std::ranges::any_of(schema_.on_the_wire, [&](const sql::ColumnPattern& wire) {
            return wire.matches(bare(place.first), bare(place.second));
        });
    }

    [[nodiscard]] std::string obstacle_at(const ColumnId& place, const std::vector<ColumnId>& all)
        const {
        const Table& table = schema_.tables.at(place.first);
        const Column& column = *table.column(place.second);
        if (!table.obstacle.empty()) {
            return "is in a table that " + table.obstacle;
        }
        if (table.page_key.empty()) {
            return "is in a table that can't be filled in pages; create an index on one of the "
                   "table's NOT NULL columns";
        }
        if (!column.is_integer()) {
            return "has the type " + column.type;
        }
        if (is_uuid() && column.has_default && place != all.front()) {
            return "has a default, which would conflict with the uuid that a program writes";
        }
        if (new_column_name(table, column.name, is_uuid()).empty()) {
            return "needs a new column, but that column's name is taken or too long";
        }
        for (const Link& link : links_) {
            if (link.child == place && !std::ranges::contains(all, link.parent)) {
                return "also refers to " + link.parent.first;
            }
        }
        return column.obstacle;
    }

    [[nodiscard]] Names with_ancestors(const std::string& table) const {
        Names above{table};
        for (std::size_t i = 0; i < above.size(); ++i) {
            for (const std::string& parent : parents_.at(above[i])) {
                if (!std::ranges::contains(above, parent)) {
                    above.push_back(parent);
                }
            }
        }
        std::ranges::sort(above);
        return above;
    }

    /// A table has more ancestors than its parents have, unless they are in one cycle.
    void put_in_order() {
        std::map<std::pair<std::size_t, Names>, Names> by_ancestors;
        for (const auto& [table, parents] : parents_) {
            const Names above = with_ancestors(table);
            by_ancestors[{above.size(), above}].push_back(table);
        }
        for (const auto& [above, tables] : by_ancestors) {
            plan_.order.emplace_back();
            for (const std::string& table : tables) {
                Member& member = plan_.conversion.members.emplace_back();
                member.name = table;
                member.number = static_cast<int>(plan_.conversion.members.size());
                plan_.order.back().push_back(member.number);
            }
            if (tables.size() > 1) {
                plan_.notes.push_back(
                    {"cycle",
                     tables[0],
                     joined(tables, " and ") + " refer to each other and are expanded together"}
                );
            }
        }
    }

    void add_pairs(Member& member) {
        const Table& table = schema_.tables.at(member.name);
        for (const Column& column : table.columns) {
            const auto key = keys_.find({member.name, column.name});
            if (key == keys_.end()) {
                continue;
            }
            const bool is_own = key->first == key->second;
            const auto owner =
                std::ranges::find(plan_.conversion.members, key->second.first, &Member::name);
            member.has_key = member.has_key || is_own;
            member.pairs.insert(
                is_own ? member.pairs.begin() : member.pairs.end(),
                {column.name, new_column_name(table, column.name, is_uuid()), owner->number}
            );
        }
    }

    void add_twins(Member& member) {
        const Table& table = schema_.tables.at(member.name);
        const Renames renames = member.renames();
        const auto add = [&](Twin::Kind kind, const std::string& name) {
            const auto twin = fmt::format("{}_{}_{}", plan_.conversion.name, ++twins_, bare(name));
            member.twins.push_back({kind, name, clipped_name(twin)});
        };
        for (const Index& index : table.indexes) {
            if (renamed(index.body, renames) == index.body) {
                continue;
            }
            if (!is_uuid() || suits_any_type(index.body, renames)) {
                add(index.kind, index.name);
            } else {
                note(
                    "index_not_copied",
                    member,
                    "the index " + index.name +
                        " works only with an integer column; replace it before the contract"
                );
            }
        }
        for (const ForeignKey& key : table.references) {
            if (renamed(joined(key.columns), renames) == joined(key.columns)) {
                continue;
            }
            add(Twin::Kind::foreign, key.name);
            note_changed_behaviour(member, key);
            if (key.columns.size() > 1) {
                note(
                    "composite",
                    member,
                    fmt::format(
                        "the columns ({}) form one foreign key to {}",
                        joined(key.columns),
                        key.parent
                    )
                );
            }
            if (key.parent == member.name) {
                note("self_reference", member, joined(key.columns) + " refers to its own table");
            } else if (table.primary() != nullptr && table.primary()->columns == key.columns) {
                note(
                    "one_to_one", member, "its primary key is also a foreign key to " + key.parent
                );
            }
        }
    }

    void note_changed_behaviour(const Member& member, const ForeignKey& key) {
        if (key.deferred_on_request) {
            note(
                "deferred_by_name",
                member,
                "SET CONSTRAINTS " + key.name +
                    " won't defer the copy of that key; programs must use SET CONSTRAINTS ALL"
            );
        }
        // The references are in the order in which they act, and a key that is added again is last.
        for (const ForeignKey& other : schema_.tables.at(member.name).references) {
            if (&other > &key && other.parent == key.parent && key.has_action &&
                renamed(joined(other.columns), member.renames()) == joined(other.columns)) {
                note(
                    "key_order",
                    member,
                    fmt::format(
                        "{0} will act before {1} and may then refuse a delete or update; create "
                        "{0} again as soon as the primary key has moved",
                        other.name,
                        key.name
                    )
                );
            }
        }
    }

    void add_notes(const Member& member) {
        const Table& table = schema_.tables.at(member.name);
        if (is_uuid() && member.has_key && !table.column(member.pairs[0].old_column)->has_default) {
            note(
                "no_default",
                member,
                "its key has no default, so programs must supply it until the contract"
            );
        }
        for (const std::string& trigger : table.loud_triggers) {
            note("trigger_fires", member, "the fill will fire its trigger " + trigger);
        }
        for (const std::string& check : table.unproven_checks) {
            note(
                "unvalidated_check",
                member,
                "the fill will fail at any row that violates " + check + "; validate it first"
            );
        }
        if (table.is_published) {
            note("published", member, "its subscribers need the new columns first");
        }
    }

    /// Programs that know nothing of a bigint go on after the contract, but find its columns last.
    void note_column_order(const Member& member) {
        Names before, after;
        for (const Column& column : schema_.tables.at(member.name).columns) {
            before.push_back(column.name);
            if (!std::ranges::contains(member.old_columns(), column.name)) {
                after.push_back(column.name);
            }
        }
        std::ranges::copy(member.old_columns(), std::back_inserter(after));
        if (!is_uuid() && after != before) {
            note(
                "column_order",
                member,
                fmt::format(
                    "the contract moves {} to the end, so every INSERT and COPY needs a column "
                    "list",
                    joined(member.old_columns())
                )
            );
        }
    }

    void note(const char* code, const Member& member, const std::string& message) {
        plan_.notes.push_back({code, member.name, message});
    }

    /// A group is a key and the tables whose primary keys contain it. The smallest goes first.
    void form_groups() {
        std::map<int, std::int64_t> bytes;
        for (Member& member : plan_.conversion.members) {
            const Table& table = schema_.tables.at(member.name);
            const auto pair = std::ranges::find_if(member.pairs, [&](const Pair& each) {
                return table.primary() != nullptr &&
                       std::ranges::contains(names_in(table.primary()->body), each.old_column);
            });
            if (pair != member.pairs.end()) {
                member.group = pair->key;
                bytes[pair->key] += table.bytes;
            }
        }
        for (Member& member : plan_.conversion.members) {
            if (member.group != 0) {
                const std::pair own(bytes.at(member.group), member.group);
                member.group =
                    static_cast<int>(std::ranges::count_if(bytes, [&](const auto& other) {
                        return std::pair(other.second, other.first) <= own;
                    }));
            }
        }
    }

    const Schema& schema_;
    std::vector<Link> links_;
    std::map<ColumnId, ColumnId> keys_;  ///< each converted column -> the key that it holds
    std::map<std::string, std::set<std::string>> parents_;
    int twins_ = 0;
    Plan plan_;
};

}  // namespace

bool is_framework_table(const std::string& name) {
    const std::string table = bare(name);
    return std::ranges::contains(framework_names, table) ||
           std::ranges::any_of(framework_prefixes, [&table](std::string_view prefix) {
               return table.starts_with(prefix);
           });
}

Plan make_plan(
    const Schema& schema, const Names& wanted, const std::string& type, const std::string& name
) {
    return Planner(schema, type, name).make(wanted);
}

}  // namespace tapline::rekey
