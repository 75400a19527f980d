// Rules by which pours are settled, as a revision brings them (docs/reference/settling.md). What is
// wrong with them shows on the taps otherwise, whose pours wait.
#include "central/schema/lint/settling_rules.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/text.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

constexpr std::string_view table_name = "tapline.settling_rules";
constexpr std::string_view brought = "settling rules ";
/// The `book` of base rules that lint can't see.
constexpr std::string_view unknown_book = "-- inherited";

/// Column -> text, as far as it is written out.
using Written = std::map<std::string, std::string>;

std::vector<Written> inserted_rows(Node insert) {
    std::vector<std::string> names;
    for (const Node column : insert["cols"].items()) {
        names.push_back(column["name"].text());
    }
    std::vector<Written> rows;
    for (const Node list : insert["selectStmt"]["valuesLists"].items()) {
        Written& row = rows.emplace_back();
        const auto values = list["items"].items();
        for (std::size_t i = 0; i < std::min(values.size(), names.size()); ++i) {
            if (auto text = constant_text(values[i])) {
                row[names[i]] = std::move(*text);
            }
        }
    }
    return rows;
}

std::vector<Written> updated_rows(Node update) {
    Written row;
    for (const Node target : update["targetList"].items()) {
        if (auto text = constant_text(target["val"])) {
            row[target["name"].text()] = std::move(*text);
        }
    }
    const auto names = constants_in(update["whereClause"]);
    if (names.size() == 1 && !row.contains("name")) {
        row["name"] = *names.begin();
    }
    return {row};
}

/// What WHERE name … means, as far as it is a plain comparison; everything else may mean all.
bool means(Node where, const std::string& name) {
    const std::string kind = where["kind"].text();
    const auto operators = where["name"].strings();
    const bool plain = (kind == "AEXPR_OP" || kind == "AEXPR_IN") && operators.size() == 1;
    if (!plain || (operators[0] != "=" && operators[0] != "<>")) {
        return true;
    }
    return constants_in(where).contains(name) == (operators[0] == "=");
}

/// The rules that `body` is based on may have come by another revision, or by `rules add`: the
/// newest of the program's own stand in for them.
std::vector<bar::Rules> bases_of(const std::string& body) {
    std::vector<bar::Rules> bases = bar::built_in_rules();
    const std::string name = bar::base_name(body);
    if (!name.empty() && bar::built_in_text(name).empty()) {
        bar::Rules substitute = bases.front();
        substitute.name = name;
        substitute.needs.clear();
        substitute.book.sql = unknown_book;
        bases.push_back(std::move(substitute));
    }
    return bases;
}

/// Of a table that is known whole.
const Relation* known_table(const Catalog& catalog, const std::string& name) {
    const Relation* relation = catalog.relation(name);
    return relation != nullptr && relation->complete ? relation : nullptr;
}

void check_needs(
    const Catalog& catalog, const bar::Rules& rules, std::vector<std::string>& problems
) {
    for (const std::string& need : rules.needs) {
        const auto dot = std::min(need.find('.'), need.size());
        const Relation* table = known_table(catalog, need.substr(0, dot));
        if (table != nullptr && dot < need.size() && !table->column(need.substr(dot + 1))) {
            problems.push_back(
                fmt::format("the rules need {}, which doesn't exist after this revision", need)
            );
        }
    }
}

void check_book(
    const Catalog& catalog, const bar::Rules& rules, std::vector<std::string>& problems
) {
    bar::require_pour_insert(rules);
    const sql::Write target = bar::pour_insert(rules);
    const Relation* table = known_table(catalog, target.table.text());
    if (table == nullptr) {
        return;
    }
    for (const std::string& name : target.columns) {
        if (table->column(name) == nullptr) {
            problems.push_back(fmt::format(
                "`book` writes to {}.{}, which doesn't exist after this revision",
                target.table.text(),
                name
            ));
        }
    }
    for (const Column& column : table->columns) {
        const bool filled = std::ranges::contains(target.columns, column.name);
        if (column.not_null && !column.has_default && !filled) {
            problems.push_back(fmt::format(
                "`book` leaves out {}.{}, which is NOT NULL without a default",
                target.table.text(),
                column.name
            ));
        }
    }
}

std::vector<std::string> problems_of(const Catalog& catalog, const std::string& body) {
    std::vector<std::string> problems;
    try {
        const bar::RulesFile file{"this text", body};
        bar::Rules rules = bar::built_in_rules().back();
        const bool is_column_rule = bar::is_column_rule(body);
        if (is_column_rule) {
            std::vector<bar::StoredRules> alone{{"this text", body}};
            bar::add_columns(rules, bar::take_column_rules(alone));
        } else {
            rules = bar::read_rules({&file, 1}, bases_of(body)).front();
        }
        for (const bar::SqlStatement* text : bar::sections_of(rules)) {
            const Tree tree = Tree::parse(text->sql);
            if (tree.problem()) {
                problems.push_back(
                    fmt::format("section `{}`: {}", text->section, tree.problem()->message)
                );
            }
        }
        if (is_column_rule) {
            return problems;  // follow_settling_rules() knows its table.
        }
        check_needs(catalog, rules, problems);
        if (rules.book.sql != unknown_book && !Tree::parse(rules.book.sql).problem()) {
            check_book(catalog, rules, problems);
        }
    } catch (const Error& error) {
        if (error.code() != "bad_rules") {
            throw;
        }
        problems.emplace_back(error.what());
    }
    return problems;
}

void store_rules(std::vector<bar::StoredRules>& stored, Node node) {
    if (node.is("DeleteStmt")) {
        std::erase_if(stored, [&](const bar::StoredRules& rules) {
            return means(node["whereClause"], rules.name);
        });
        return;
    }
    for (const Written& row : node.is("InsertStmt") ? inserted_rows(node) : updated_rows(node)) {
        if (!row.contains("name") || !row.contains("body")) {
            continue;
        }
        const auto found = std::ranges::find(stored, row.at("name"), &bar::StoredRules::name);
        if (found == stored.end()) {
            stored.push_back({row.at("name"), row.at("body")});
        } else {
            found->body = row.at("body");
        }
    }
}

std::vector<std::string> columns_left_unfilled(
    const bar::Rules& previous, const bar::Rules& next, const Catalog& catalog
) {
    const sql::Write pours = bar::pour_insert(next);
    const Relation* table = catalog.relation(pours.table.text());
    std::vector<std::string> columns;
    for (const auto& [name, expression] : previous.added_columns) {
        const std::string column = pours.table.text() + "." + name;
        const bool remains = table != nullptr && table->column(name) != nullptr;
        const bool filled =
            next.added_columns.contains(name) || std::ranges::contains(pours.columns, name);
        if (remains && !filled && !std::ranges::contains(next.no_longer_needs, column)) {
            columns.push_back(column);
        }
    }
    return columns;
}

Finding unfilled_finding(const revision::Revision& revision, int line, const std::string& column) {
    Finding finding;
    finding.file = revision.file;
    finding.line = line;
    finding.direction = revision::Direction::upgrade;
    finding.hazard = Hazard::settling_rules_broken;
    finding.severity = Severity::warn;
    finding.object = column;
    return finding;
}

/// Settling skips a column rule whose column was renamed, dropped or misspelt.
Report find_missing_columns(
    std::vector<bar::StoredRules> stored,
    const bar::Rules& rules,
    const revision::Revision& revision,
    const Catalog& after
) {
    const std::string name = bar::pour_insert(rules).table.text();
    const Relation* table = known_table(after, name);
    Report report;
    for (const auto& [column, expression] : bar::take_column_rules(stored)) {
        if (table != nullptr && table->column(column) == nullptr &&
            lower_case(revision.upgrade.raw).find(lower_case(column)) != std::string::npos) {
            Finding& finding = report.findings.emplace_back(
                unfilled_finding(revision, revision.upgrade.line, joined({name, column}, "."))
            );
            finding.message = fmt::format(
                "a column rule fills {}, which doesn't exist after this revision", finding.object
            );
            finding.severity = Severity::block;
            finding.safe_way = "give the rule the column's name, or delete it";
        }
    }
    return report;
}

}  // namespace

std::optional<bar::Rules> newest_rules(std::vector<bar::StoredRules> stored) {
    try {
        const auto columns = bar::take_column_rules(stored);
        bar::Rules newest =
            (stored.empty() ? bar::built_in_rules() : bar::stored_rules(stored)).back();
        bar::require_pour_insert(newest);
        bar::add_columns(newest, columns);
        return newest;
    } catch (const Error& error) {
        if (error.code() != "bad_rules") {
            throw;
        }
        return std::nullopt;
    }
}

Report follow_settling_rules(
    std::vector<bar::StoredRules>& stored, const revision::Revision& revision, const Catalog& after
) {
    const std::vector<bar::StoredRules> before = stored;
    int line = 0;
    for (const auto& statement : revision.upgrade.statements) {
        if (!sql::mentions(statement.text, {"", "settling_rules"})) {
            continue;
        }
        const Tree tree = Tree::parse(sql::bind_keys(statement.text));
        for (const Node node : tree.statements()) {
            if (is_settling_rules(relation_name(node["relation"]))) {
                store_rules(stored, node);
                line = statement.line;
            }
        }
    }
    if (stored.empty() && before.empty()) {
        return {};
    }
    const auto previous = newest_rules(before);
    const auto next = newest_rules(stored);
    if (!previous || !next) {
        return {};
    }
    Report report = find_missing_columns(stored, *next, revision, after);
    for (const std::string& column : columns_left_unfilled(*previous, *next, after)) {
        Finding& finding = report.findings.emplace_back(unfilled_finding(revision, line, column));
        finding.message = fmt::format("the rules {} no longer fill {}", next->name, column);
        if (next->name != previous->name && bar::built_in_text(next->name).empty()) {
            finding.message += fmt::format("; `-- Based On: {}` would keep it", previous->name);
        }
        finding.safe_way = "inherit or repeat its `Added Column` line, unless you are retiring it";
    }
    return report;
}

bool is_settling_rules(const std::string& table) noexcept {
    return table == table_name;
}

void judge_settling_rules(Statement& s, Node node) {
    const bool insert = node.is("InsertStmt");
    if (node.is("DoStmt")) {
        s.find(Hazard::cannot_be_checked, "settling rules", "a DO block may change the rules");
        return;
    }
    if ((!insert && !node.is("UpdateStmt")) ||
        !is_settling_rules(relation_name(node["relation"]))) {
        return;
    }
    const auto rows = insert ? inserted_rows(node) : updated_rows(node);
    const bool written_out =
        !rows.empty() && std::all_of(rows.begin(), rows.end(), [](const Written& row) {
            return row.contains("body");
        });
    if (!written_out) {
        s.find(
            Hazard::cannot_be_checked,
            "settling rules",
            "the rules' text isn't given as a literal for the column `body`",
            "INSERT INTO tapline.settling_rules (name, body) VALUES ('…', $rules$…$rules$)"
        );
    }
    for (const Written& row : rows) {
        const auto name = row.find("name");
        if (name != row.end()) {
            s.catalog.fresh_objects.insert(std::string(brought) + name->second);
        }
        const auto body = row.find("body");
        const auto problems =
            body == row.end() ? std::vector<std::string>() : problems_of(s.catalog, body->second);
        if (!problems.empty()) {
            s.find(
                Hazard::settling_rules_broken,
                name == row.end() ? "settling rules" : std::string(brought) + name->second,
                joined(problems, "; ")
            );
        }
    }
}

void take_back_settling_rules(Statement& s, Node statement) {
    auto& made = s.catalog.fresh_objects;
    if (statement["onConflictClause"]) {
        for (const Written& row : inserted_rows(statement)) {
            if (const auto name = row.find("name"); name != row.end()) {
                made.erase(std::string(brought) + name->second);
            }
        }
        return;
    }
    for (auto each = made.lower_bound(brought); each != made.end() && each->starts_with(brought);) {
        const bool gone = means(statement["whereClause"], each->substr(brought.size()));
        each = gone ? made.erase(each) : std::next(each);
    }
}

void judge_left_settling_rules(Statement& s) {
    const auto& made = s.catalog.fresh_objects;
    for (auto each = made.lower_bound(brought); each != made.end() && each->starts_with(brought);
         ++each) {
        s.find(
            Hazard::settling_rules_broken,
            *each,
            "the upgrade adds or changes these rules, but this downgrade doesn't undo that; the "
            "rules may then not fit the tables, and a repeated INSERT of them fails",
            fmt::format(
                "DELETE FROM {} WHERE name = '{}', or restore the previous body with UPDATE",
                table_name,
                each->substr(brought.size())
            )
        );
    }
}

}  // namespace tapline::lint
