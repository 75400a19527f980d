// What CASCADE takes along. Creating the dropped object again brings none of that back.
#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

class Cascade {
  public:
    using Kind = Dependent::Kind;

    explicit Cascade(Statement& statement) : s_(statement), catalog_(statement.catalog) {}

    void follow(const std::string& used) { add(dependents_of(catalog_, used)); }

    void follow_column(const std::string& table, const std::string& column) {
        add(dependents_of_column(catalog_, table, column));
        follow_key(table, {column});
    }

    /// Takes the foreign keys that refer to all these columns.
    void follow_key(const std::string& table, const std::vector<std::string>& columns) {
        for (const std::string& other : catalog_.relations.maybe_linked("key " + table)) {
            for (const Constraint& key : catalog_.relations.at(other).constraints) {
                const auto is_target = [&](const std::string& column) {
                    return std::ranges::contains(referenced_columns(key), column);
                };
                if (key.references == table && !columns.empty() &&
                    std::ranges::all_of(columns, is_target)) {
                    add({{Kind::constraint, key.name, other}});
                }
            }
        }
    }

    void follow_relation(const std::string& name) {
        gone_.insert(name);
        follow("relation " + name);
        follow("type " + name);
        for (const std::string& child : catalog_.descendants(name)) {
            if (catalog_.relations.at(child).parent.empty()) {
                add({{Kind::relation, child}});
            }
        }
    }

    void follow_schema(const std::string& name) {
        const auto add_members = [&, prefix = name + "."](const auto& objects, Kind kind) {
            for (const auto& [member, object] : objects) {
                if (member.starts_with(prefix) ||
                    (name == "public" && !std::ranges::contains(member, '.'))) {
                    add({{kind, member}});
                }
            }
        };
        add_members(catalog_.relations, Kind::relation);
        add_members(catalog_.functions, Kind::function);
        add_members(catalog_.enums, Kind::type);
        add_members(catalog_.domains, Kind::type);
        add_members(catalog_.derived_types, Kind::type);
    }

    void finish() {
        // Dropping one may add others.
        for (std::size_t next = 0; next < queue_.size();) {
            const Dependent each = queue_[next++];
            if (!gone_.contains(each.kind == Kind::relation ? each.name : each.table)) {
                drop(each);
            }
        }
        for (const auto& [hazard, objects] : lost_) {
            s_.find(
                hazard,
                joined(objects),
                fmt::format(
                    "CASCADE also drops {}{}",
                    first_few(objects, 10),
                    hazard == Hazard::data_loss ? ", with the data" : ""
                ),
                "leave CASCADE out, and convert, recreate or drop each dependent object by name"
            );
        }
    }

  private:
    void add(const std::vector<Dependent>& dependents) {
        for (const Dependent& each : dependents) {
            if (seen_.emplace(each.kind, each.name, each.table).second) {
                queue_.push_back(each);
            }
        }
    }

    [[nodiscard]] std::vector<std::string> referenced_columns(const Constraint& key) const {
        if (key.referenced_columns.empty() && catalog_.relations.contains(key.references)) {
            const auto& keys = catalog_.relations.at(key.references).constraints;
            const auto primary =
                std::ranges::find(keys, ConstraintKind::primary_key, &Constraint::kind);
            return primary == keys.end() ? key.referenced_columns : primary->columns;
        }
        return key.referenced_columns;
    }

    void lose(bool matters, Hazard hazard, const std::string& object) {
        s_.cascaded.insert(object);
        if (matters) {
            lost_[hazard].push_back(object);
        }
    }

    void drop(const Dependent& each) {
        if (each.kind == Kind::relation) {
            drop_relation(each.name);
        } else if (each.kind == Kind::function) {
            lose(
                s_.goes_away("function " + each.name),
                Hazard::breaks_clients,
                "function " + each.name
            );
            follow("function " + each.name);
            catalog_.functions.erase(each.name);
        } else if (each.kind == Kind::type) {
            lose(s_.goes_away("type " + each.name), Hazard::breaks_clients, "type " + each.name);
            follow("type " + each.name);
            catalog_.domains.erase(each.name);
        } else {
            s_.lock(each.table, Lock::access_exclusive, true);
            drop_from_table(each, catalog_.assume_relation(each.table));
        }
    }

    void drop_relation(const std::string& name) {
        const bool existing = catalog_.existing(name);
        if (catalog_.assume_relation(name).kind == RelationKind::table) {
            s_.lock(name, Lock::access_exclusive, true);
            lose(existing, Hazard::data_loss, "table " + name);
        } else {
            s_.lock_view(name, Lock::access_exclusive);
            lose(
                existing && !s_.made_again("relation " + name),
                Hazard::breaks_clients,
                "view " + name
            );
        }
        follow_relation(name);
        catalog_.drop_relation(name);
    }

    void drop_from_table(const Dependent& each, Relation& table) {
        const std::string column = fmt::format("table {} column {}", each.table, each.name);
        const std::string on_table = fmt::format("{} on {}", each.name, each.table);
        const bool existing = catalog_.existing(each.table);
        if (each.kind == Kind::column) {
            lose(catalog_.existing_column(each.table, each.name), Hazard::data_loss, column);
            follow_column(each.table, each.name);
            s_.gone_columns.emplace_back(each.table, each.name);
            table.drop_column(each.name);
        } else if (each.kind == Kind::part) {
            lose(existing && s_.goes_away(on_table), Hazard::breaks_clients, on_table);
            table.parts.erase(each.name);
        } else if (each.kind == Kind::index) {
            const bool is_old = !catalog_.indexes[each.name].fresh;
            lose(
                is_old && !s_.made_again("index " + each.name),
                Hazard::breaks_clients,
                "index " + each.name
            );
            catalog_.indexes.erase(each.name);
        } else if (each.kind == Kind::constraint && table.constraint(each.name) != nullptr) {
            const Constraint& known = *table.constraint(each.name);
            lose(
                !known.fresh && !s_.made_again("constraint " + on_table),
                known.references.empty() ? Hazard::breaks_clients : Hazard::relaxes_integrity,
                "constraint " + on_table
            );
            table.drop_constraint(each.name);
        } else if (each.kind == Kind::default_value && table.column(each.name) != nullptr) {
            lose(
                existing && !s_.made_again("default " + on_table),
                Hazard::breaks_clients,
                "the default of " + column
            );
            table.column(each.name)->uses.clear();
            table.column(each.name)->has_default = false;
        }
    }

    Statement& s_;
    Catalog& catalog_;
    std::vector<Dependent> queue_;
    std::set<std::tuple<Kind, std::string, std::string>> seen_;
    std::set<std::string> gone_;  ///< relations, whose parts need no mention
    std::map<Hazard, std::vector<std::string>> lost_;
};

}  // namespace

void judge_cascade(Statement& s, const std::string& word, const std::vector<std::string>& names) {
    const Catalog& catalog = s.catalog;
    const bool is_relation =
        word.ends_with("table") || word.ends_with("view") || word == "sequence";
    const std::string kind = is_relation           ? "relation"
                             : word == "domain"    ? "type"
                             : word == "aggregate" ? "function"
                                                   : word;
    Cascade cascade(s);
    for (const std::string& name : names) {
        const std::string used = fmt::format("{} {}", kind, name);
        const bool is_known = catalog.relations.contains(name) ||
                              catalog.functions.contains(name) || catalog.enums.contains(name) ||
                              catalog.indexes.contains(name) || catalog.domains.contains(name) ||
                              catalog.derived_types.contains(name);
        if (!is_known && s.made_again(used) && word != "table") {
            s.find(
                kind == "type" ? Hazard::data_loss : Hazard::breaks_clients,
                fmt::format("{} {}", word, name),
                "CASCADE drops whatever uses it, and creating it again doesn't bring that back",
                "leave CASCADE out, so that the statement fails if anything uses it"
            );
        }
        if (is_relation) {
            cascade.follow_relation(name);
        } else if (word == "schema") {
            cascade.follow_schema(name);
        } else if (word == "index" && catalog.indexes.contains(name) && catalog.indexes.at(name).unique) {
            cascade.follow_key(catalog.indexes.at(name).table, catalog.indexes.at(name).columns);
        } else {
            cascade.follow(used);
        }
    }
    cascade.finish();
}

void judge_table_cascade(Statement& s, const std::string& table, Node command) {
    const std::string name = command["name"].text();
    const Relation* const relation = s.catalog.relation(table);
    const Constraint* const key = relation == nullptr ? nullptr : relation->constraint(name);
    Cascade cascade(s);
    if (command["subtype"].text() == "AT_DropColumn") {
        cascade.follow_column(table, name);
    } else if (key != nullptr && (key->kind == ConstraintKind::primary_key || key->kind == ConstraintKind::unique)) {
        cascade.follow_key(table, key->columns);
    }
    cascade.finish();
}

}  // namespace tapline::lint
