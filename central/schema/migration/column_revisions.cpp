#include "central/schema/migration/column_revisions.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/settling_rules/added_columns.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/lint/settling_rules.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/retirement.hpp"
#include "common/revision/syntax.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::migration {

namespace {

/// PostgreSQL would shorten a longer name.
constexpr std::size_t max_column_name_bytes = 63;

constexpr std::string_view delete_rules_sql =
    "DELETE FROM tapline.settling_rules WHERE name = {};\n";

[[noreturn]] void refuse_column(const std::string& what, const std::string& hint) {
    throw Error(ErrorKind::usage, "bad_column", what, hint);
}

void check_column_name(const std::string& name) {
    constexpr std::string_view system_columns[] = {
        "xmin", "xmax", "cmin", "cmax", "ctid", "tableoid"};
    if (!revision::is_plain_name(name) || std::ranges::contains(system_columns, name) ||
        name.size() > max_column_name_bytes || sql::quote(name) != name) {
        refuse_column(
            fmt::format("'{}' can't be the column's name", printable(name)),
            "use up to 63 small letters, digits and _, and no keyword or system column"
        );
    }
}

const char* journal_type(const std::string& type) {
    const std::map<std::string_view, const char*> types{
        {"text", "TEXT"},
        {"integer", "INTEGER"},
        {"int", "INTEGER"},
        {"bigint", "INTEGER"},
        {"boolean", "INTEGER"},
        {"real", "REAL"},
        {"numeric", "TEXT"},  // NUMERIC would round it to a double
        {"timestamptz", "TEXT"}};
    if (!types.contains(type)) {
        refuse_column(
            type.empty() ? "the column needs a type"
                         : fmt::format("'{}' isn't one of the offered types", printable(type)),
            "write NAME:TYPE with text, integer, bigint, boolean, real, numeric or timestamptz; "
            "for another type, edit the files afterwards"
        );
    }
    return types.at(type);
}

/// In lower case, without quotes, and without the optional word COLUMN.
std::vector<std::string> statement_words(
    const revision::Statement& statement, revision::Dialect dialect
) {
    std::vector<std::string> words;
    for (const auto& token : revision::tokenize(statement.text, dialect)) {
        if (!token.is_trivia() && !revision::is_word(token, "COLUMN")) {
            words.push_back(lower_case(trimmed(token.text, "\"`[]")));
        }
    }
    return words;
}

/// The statement that has added the column to the journals. It is "" if they have lost the column
/// again, and nullopt if they never had it.
std::optional<std::string> adding_statement(
    const revision::Lineage& journal, const std::string& name
) {
    std::optional<std::string> found;
    for (const revision::Revision& file : journal.revisions()) {
        for (const revision::Statement& statement : file.upgrade.statements) {
            const auto words = statement_words(statement, file.dialect);
            if (words.size() > 4 && words[0] == "alter" && words[2] == "pours" &&
                words[4] == name) {
                found = words[3] == "add" ? statement.text : "";
            }
        }
    }
    return found;
}

/// The journal revision that has retired the column and left it in place, or "".
std::string retiring_revision(const revision::Lineage& journal, const std::string& name) {
    const auto found = std::ranges::find(journal.revisions(), name, revision::retired_column);
    return found == journal.revisions().end() ? "" : found->id;
}

/// The type that Alembic's revision gave the column. Files of 0.3.0 have only SQLite's.
std::string alembic_type(const revision::Lineage& journal, const std::string& addition) {
    for (const revision::Revision& file : journal.revisions()) {
        const auto types = revision::comment_values(file, "PostgreSQL Type");
        if (!types.empty() &&
            std::ranges::count(file.upgrade.statements, addition, &revision::Statement::text) > 0) {
            return types.front();
        }
    }
    const auto words = statement_words({addition}, revision::Dialect::sqlite);
    if (std::ranges::contains(words, "integer")) {
        return "bigint";
    }
    return std::ranges::contains(words, "real") ? "double precision" : "text";
}

/// Such a column gets a value in every pour for as long as it exists.
bool has_default(const std::string& addition) {
    return std::ranges::contains(statement_words({addition}, revision::Dialect::sqlite), "default");
}

std::string insert_rules_sql(const bar::StoredRules& rules) {
    return fmt::format(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ({}, $rules${}$rules$);\n",
        pg::quote_literal(rules.name),
        rules.body
    );
}

/// What the files say about the table of pours.
struct PourTable {
    std::vector<bar::StoredRules> stored;
    sql::Name name;
    std::optional<lint::Column> column{};
};

PourTable find_pour_table(const revision::Lineage& app, const std::string& column) {
    const revision::LineageSet set{{revision::LineageName::app, app}};
    const revision::AppliedHeads heads{app.real_heads()};
    const auto stored = preflight::stored_rules_at(set, heads);
    PourTable table{
        stored,
        bar::pour_insert(lint::newest_rules(stored).value_or(bar::built_in_rules().back())).table};
    const lint::Catalog catalog = preflight::catalog_at(set, heads);
    const lint::Relation* relation =
        catalog.relation(table.name.schema == "public" ? table.name.name : table.name.text());
    if (relation == nullptr && !app.empty()) {
        refuse_column(
            "no revision creates the table " + table.name.text(),
            "if your pours are in another table, write the two revisions yourself "
            "(docs/reference/added-values.md)"
        );
    }
    if (relation != nullptr && relation->column(column) != nullptr) {
        table.column = *relation->column(column);
    }
    return table;
}

/// Ends the filling of the column, whichever kind of rules does it.
void retire_rules(const PourTable& table, const std::string& name, ColumnRevisions& pair) {
    revision::NewRevision& contract = pair.app;
    std::vector<bar::StoredRules> remaining;
    for (const bar::StoredRules& rules : table.stored) {
        std::vector alone{rules};
        const auto columns = bar::take_column_rules(alone);
        if (!columns.contains(name)) {
            remaining.push_back(rules);
        } else if (columns.size() > 1) {
            refuse_column(
                fmt::format("the rule {} fills other columns too", rules.name),
                "first give each column a rule of its own, in a revision"
            );
        } else {
            contract.sql += fmt::format(delete_rules_sql, pg::quote_literal(rules.name));
            contract.downgrade_sql += insert_rules_sql(rules);
        }
    }
    if (const auto rules = lint::newest_rules(remaining);
        rules && rules->added_columns.contains(name)) {
        const std::string successor = "without_" + name;
        pair.rules.message = "stop filling " + name;
        pair.rules.sql = insert_rules_sql(
            {successor,
             fmt::format(
                 "\n-- Rules: {}\n-- Based On: {}\n-- No Longer Needs: {}.{}\n",
                 successor,
                 rules->name,
                 table.name.text(),
                 name
             )}
        );
        pair.rules.downgrade_sql = fmt::format(delete_rules_sql, pg::quote_literal(successor));
    }
}

}  // namespace

ColumnRevisions add_column(
    const revision::Lineage& app, const revision::Lineage& journal, const std::string& name_and_type
) {
    const std::size_t colon = name_and_type.find(':');
    const std::string name = name_and_type.substr(0, colon);
    const std::string type =
        colon == std::string::npos ? "" : lower_case(name_and_type.substr(colon + 1));
    check_column_name(name);
    const PourTable table = find_pour_table(app, name);
    const auto addition = adding_statement(journal, name);
    if ((addition && addition->empty()) || !retiring_revision(journal, name).empty()) {
        refuse_column(
            fmt::format("the journals once had a column {}, whose values may still arrive", name),
            "choose another name"
        );
    }
    if (table.column || addition) {
        refuse_column(
            fmt::format(
                "{} already have a column {}",
                table.column ? "PostgreSQL's pours" : "the journals",
                name
            ),
            "choose another name, or write the missing revision yourself "
            "(docs/reference/added-values.md)"
        );
    }
    const bar::StoredRules rule = bar::column_rule(name, name);
    ColumnRevisions pair;
    pair.journal.message = "record " + name;
    pair.journal.sql = fmt::format("ALTER TABLE pours ADD COLUMN {} {};", name, journal_type(type));
    pair.journal.downgrade_sql = fmt::format("ALTER TABLE pours DROP COLUMN {};", name);
    pair.app.message = "store " + name;
    // SQLite's REAL has eight bytes, and PostgreSQL's only four.
    const std::string app_type = type == "real" ? "double precision" : type;
    pair.app.sql =
        fmt::format("ALTER TABLE {} ADD COLUMN {} {};\n", sql::quote(table.name), name, app_type) +
        (app.empty() ? "" : insert_rules_sql(rule));
    if (app.empty()) {
        pair.journal.sql = fmt::format(
            "-- Added Column: {}\n-- PostgreSQL Type: {}\n{}", name, app_type, pair.journal.sql
        );
    }
    pair.app.downgrade_sql =
        (app.empty() ? "" : fmt::format(delete_rules_sql, pg::quote_literal(rule.name))) +
        fmt::format("ALTER TABLE {} DROP COLUMN {};\n", sql::quote(table.name), name);
    return pair;
}

ColumnRevisions drop_column(
    const revision::Lineage& app,
    const revision::Lineage& journal,
    const std::string& name,
    bool keeps_one_head
) {
    check_column_name(name);
    const PourTable table = find_pour_table(app, name);
    const std::string addition = adding_statement(journal, name).value_or("");
    if (addition.empty() || (!table.column && !app.empty())) {
        refuse_column(
            fmt::format(
                "{} have no added column {}",
                addition.empty() ? "the journals" : "PostgreSQL's pours",
                name
            ),
            "`tapline-central history` lists the revisions; a column of only one database needs an "
            "ordinary revision"
        );
    }
    ColumnRevisions pair;
    pair.retired_by = retiring_revision(journal, name);
    const std::string mark = fmt::format("-- Retired Column: {}\n", name);
    pair.journal.message = "retire " + name;
    pair.journal.sql =
        mark + "-- The column stays, so that no card has to drop it before it gets a later one.";
    pair.journal.downgrade_sql = "-- The upgrade has changed nothing.";
    if (has_default(addition)) {
        pair.drops_from_journals = true;
        pair.journal.sql = fmt::format("ALTER TABLE pours DROP COLUMN {};", name);
        pair.journal.downgrade_sql = addition + ";";
    }
    pair.app.message = "drop " + name;
    pair.app.phase = revision::Phase::contract;
    const std::string drop =
        fmt::format("ALTER TABLE {} DROP COLUMN {};\n", sql::quote(table.name), name);
    const auto add_again = [&](const std::string& type) {
        return fmt::format(
            "ALTER TABLE {} ADD COLUMN {} {};\n", sql::quote(table.name), name, type
        );
    };
    if (!table.column) {
        pair.app.sql = drop;
        pair.app.downgrade_sql = add_again(alembic_type(journal, addition));
        return pair;
    }
    pair.app.sql = keeps_one_head ? "" : mark;
    pair.app.downgrade_sql = add_again(to_string(table.column->type));
    retire_rules(table, name, pair);
    pair.app.sql += fmt::format(
        "-- tapline: allow data_loss: {0} is retired\n"
        "-- tapline: allow breaks_clients: no program may read {0} any more\n{1}",
        name,
        drop
    );
    return pair;
}

}  // namespace tapline::migration
