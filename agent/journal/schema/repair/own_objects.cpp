#include "agent/journal/schema/repair/own_objects.hpp"

#include <string_view>

#include <fmt/format.h>

#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/per_revision.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_own_objects =
    "SELECT type || ' ' || name, sql FROM sqlite_schema "
    "WHERE name LIKE 'tapline~_%' ESCAPE '~' AND name NOT IN ('tapline_revision', "
    "'tapline_salvage') AND name NOT LIKE 'tapline~_step%' ESCAPE '~' AND sql IS NOT NULL";

constexpr std::string_view create = "CREATE TRIGGER ";
constexpr std::string_view drop = "DROP TRIGGER ";

/// The word after `begin`; empty when the statement is another one.
std::string name_after(std::string_view begin, std::string_view statement) {
    if (!take_prefix(statement, begin)) {
        return {};
    }
    return std::string(statement.substr(0, statement.find_first_of(" \n;")));
}

}  // namespace

ObjectMap own_objects(Database& database) {
    ObjectMap objects;
    auto row = database.prepare(sql_own_objects);
    while (row.step()) {
        objects.emplace(row.text(0), normal_sql(row.text(1)));
    }
    return objects;
}

ObjectMap expected_objects(const std::string& revision) {
    static PerRevision<ObjectMap> objects;
    return objects.get(revision, [&] {
        auto scratch = Database::scratch();
        MigrateOptions options;
        options.deadline.reset();
        upgrade(scratch, revision, options);
        return own_objects(scratch);
    });
}

std::map<std::string, std::string> guards_of(const std::string& revision) {
    const auto& lineage = journal_lineage();
    std::map<std::string, std::string> guards;
    for (const auto& id : lineage.in_order(lineage.with_ancestors({revision}))) {
        for (const auto& statement : lineage.at(id).upgrade.statements) {
            guards.erase(name_after(drop, statement.text));
            if (const auto name = name_after(create, statement.text); !name.empty()) {
                guards[name] = statement.text;
            }
        }
    }
    return guards;
}

void put_back_guards(Database& database, const std::string& revision) {
    const auto found = own_objects(database);
    for (const auto& [name, sql] : guards_of(revision)) {
        const auto there = found.find("trigger " + name);
        if (there != found.end() && there->second == normal_sql(sql)) {
            continue;
        }
        Transaction transaction(database);
        if (!has_guards(database)) {
            // The tap may have rebuilt the table since the caller's check.
            if (is_altered(database)) {
                return;
            }
            record_drift(database, "table rebuilt", false);
        }
        database.exec(fmt::format("DROP TRIGGER IF EXISTS {}", quote_name(name)));
        database.exec(sql);
        transaction.commit();
        spdlog::warn(
            "{}: trigger {} was {}; it was recreated",
            database.file().string(),
            name,
            there == found.end() ? "missing" : "changed"
        );
    }
}

}  // namespace tapline::journal
