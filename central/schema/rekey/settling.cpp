#include "central/schema/rekey/settling.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/schema/rekey/schema.hpp"
#include "central/schema/revision/own_tables.hpp"

namespace tapline::rekey {

namespace {

/// `facts` gets the numbers of the taps as $3.
constexpr int tap_parameter = 3;

constexpr std::string_view parameters_sql =
    "SELECT array_to_string(parameter_types, ', ') FROM pg_prepared_statements WHERE name = "
    "'rekey_probe'";
constexpr std::string_view probed_columns_sql = R"sql(
SELECT (pg_identify_object(d.refclassid, d.refobjid, d.refobjsubid)).identity
FROM pg_depend d JOIN pg_proc p ON d.classid = 'pg_proc'::regclass AND p.oid = d.objid
WHERE p.pronamespace = pg_my_temp_schema() AND d.refobjsubid > 0
)sql";
// {0} a column of the rules' `pours`, {1} that statement
constexpr std::string_view some_key_sql =
    "SELECT f.{0}::text FROM ({1}\n) f (pour_id, tap, guest_id, keg_id) WHERE f.{0} IS NOT NULL "
    "LIMIT 1";
// {0} a map, {1} a column of the receipt
constexpr std::string_view to_new_sql =
    "(SELECT m.new_key::text FROM {0} m WHERE m.old_id = CASE WHEN length(t.{1}) < 21 THEN "
    "t.{1}::bigint END)";
constexpr std::string_view to_old_sql =
    "(SELECT max(m.old_id)::text FROM {0} m WHERE m.new_key = CASE WHEN length(t.{1}) = 36 THEN "
    "t.{1}::uuid END)";

// {0} one of those two. A resent pour may have stored its values under the other key already.
constexpr std::string_view unless_stored_sql =
    "(SELECT k.id FROM {0} AS k (id) WHERE NOT EXISTS (SELECT FROM tapline.pour_value v WHERE "
    "v.pour_id = k.id))";

struct StoredKey {
    const char* table;
    const char* column;
    std::string_view in_rules;  ///< the column of the rules' `pours` that it refers to
};

constexpr StoredKey stored_keys[] = {
    {"tapline.receipt", "pour_id", "pour_id"},
    {"tapline.receipt", "guest_id", "guest_id"},
    {"tapline.receipt", "keg_id", "keg_id"},
    {"tapline.pour_value", "pour_id", "pour_id"},
    {"tapline.correction", "pour_id", "pour_id"},
    {"tapline.correction", "old_guest_id", "guest_id"},
    {"tapline.correction", "new_guest_id", "guest_id"},
    {"tapline.correction", "old_keg_id", "keg_id"},
    {"tapline.correction", "new_keg_id", "keg_id"},
    {"tapline.accepted_pour", "guest_id", "guest_id"},
    {"tapline.accepted_pour", "keg_id", "keg_id"},
    {"tapline.write_off", "keg_id", "keg_id"},
};

// The nil uuid stands for an erased guest, and is in no map.
constexpr std::string_view some_stored_uuid_sql =
    "SELECT {0} FROM {1} WHERE length({0}) = 36 AND {0} <> '00000000-0000-0000-0000-000000000000' "
    "LIMIT 1";

const bar::Rules* present_rules(pg::Session& session) {
    const bar::Situation there = bar::inspect_schema(session);
    return bar::readable(there.rules, there.schema);
}

/// PostgreSQL records the columns that a function's body uses, so no alias can mislead us.
Names columns_used_by(pg::Session& session, const std::string& sql) {
    const pg::Transaction rolled_back(session);
    bar::apply_settings(session);
    session.run("PREPARE rekey_probe AS " + sql);
    const std::string types(session.run(parameters_sql)[0].text(0));
    session.run("DEALLOCATE rekey_probe");
    session.run(fmt::format(
        "CREATE FUNCTION pg_temp.probe({}) RETURNS void BEGIN ATOMIC {}\n; END", types, sql
    ));
    return pg::first_column(session.run(probed_columns_sql));
}

/// The map that has this uuid; empty: none, or it is no uuid.
std::string map_with(pg::Session& session, const Conversion& conversion, const std::string& key) {
    if (key.size() != 36 || key.find_first_not_of("0123456789abcdef-") != std::string::npos) {
        return {};
    }
    for (const Member& member : conversion.members) {
        std::string map = conversion.map(member.number);
        if (member.has_key &&
            !session.query("SELECT FROM " + map + " WHERE new_key = $1::uuid", key).empty()) {
            return map;
        }
    }
    return {};
}

}  // namespace

std::vector<sql::ColumnPattern> columns_on_the_wire(pg::Session& session) {
    const bar::Rules* rules = present_rules(session);
    return rules == nullptr ? std::vector<sql::ColumnPattern>{}
                            : sql::columns_compared_with(rules->facts.sql, tap_parameter);
}

Names positional_inserts_in_rules(pg::Session& session, const Conversion& conversion) {
    sql::StatementInfo sections;
    if (const bar::Rules* rules = present_rules(session)) {
        for (const bar::SqlStatement* section : bar::sections_of(*rules)) {
            sections.add(bar::analysis_of(*section));
        }
    }
    Names tables;
    for (const Member& member : conversion.members) {
        const sql::Name table{bare(names_in(member.name).at(0)), bare(member.name)};
        const auto is_positional = [&table](const sql::Write& write) {
            return write.positional && write.table.may_be(table);
        };
        if (sections.may_write_anything || std::ranges::any_of(sections.writes, is_positional)) {
            tables.push_back(member.name);
        }
    }
    std::ranges::sort(tables);
    return tables;
}

std::string old_columns_in_rules(pg::Session& session, const Conversion& conversion) {
    const bar::Rules* rules = present_rules(session);
    if (rules == nullptr || !conversion.is_uuid()) {
        return {};
    }
    // The rules read this table, so they can't be prepared without it.
    if (level::has(session, level::Feature::settling) &&
        !level::has(session, level::Feature::price_history)) {
        access::require_current_schema(session);
    }
    Names used = rules->needs;
    for (const bar::SqlStatement* text : bar::sections_of(*rules)) {
        const Names more = columns_used_by(session, text->sql);
        used.insert(used.end(), more.begin(), more.end());
    }
    Names old;
    for (const Member& member : conversion.members) {
        for (const std::string& column : member.old_columns()) {
            if (std::ranges::contains(used, member.name + "." + column) ||
                std::ranges::contains(used, bare(member.name) + "." + bare(column))) {
                old.push_back(member.name + "." + column);
            }
        }
    }
    return old.empty() ? "" : fmt::format("the settling rules {} use {}", rules->name, joined(old));
}

std::vector<Translation> receipt_translations(pg::Session& session, const Conversion& conversion) {
    const bar::Rules* rules = present_rules(session);
    if (!conversion.is_uuid() || rules == nullptr || rules->pours.empty() ||
        !revision::has_own_tables(session)) {
        return {};
    }
    const auto first = [&](const std::string& sql) {
        return joined(pg::first_column(bar::query(session, sql)));
    };
    std::vector<Translation> all;
    // A uuid is in one map only, which tells us the table that a column of the receipts refers to.
    for (const auto& [table, column, rules_column] : stored_keys) {
        if (session.query("SELECT to_regclass($1)", table)[0].is_null(0)) {
            continue;
        }
        const std::string in_rules =
            first(fmt::format(some_key_sql, rules_column, rules->pours.sql));
        if (const auto map = map_with(session, conversion, in_rules); !map.empty()) {
            all.push_back({table, column, fmt::format(to_new_sql, map, column)});
        } else if (!in_rules.empty() && in_rules.size() != 36) {
            const std::string stored = first(fmt::format(some_stored_uuid_sql, column, table));
            if (const auto back = map_with(session, conversion, stored); !back.empty()) {
                all.push_back({table, column, fmt::format(to_old_sql, back, column)});
            }
        }
    }
    for (Translation& translation : all) {
        if (translation.table == "tapline.pour_value") {
            translation.value = fmt::format(unless_stored_sql, translation.value);
        }
    }
    return all;
}

}  // namespace tapline::rekey
