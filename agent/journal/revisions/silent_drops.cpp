#include "agent/journal/revisions/silent_drops.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/revisions/statement_info.hpp"
#include "common/error.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_objects_of_pours =
    "SELECT type, name, sql FROM sqlite_schema WHERE tbl_name = 'pours' COLLATE NOCASE AND sql IS "
    "NOT NULL";

std::size_t count_phrase(std::string_view sql, std::initializer_list<std::string_view> words) {
    const auto tokens = significant_tokens(sql);
    std::size_t count = 0;
    for (auto at = tokens.begin();
         (at = std::search(at, tokens.end(), words.begin(), words.end(), revision::is_word)) !=
         tokens.end();
         ++at) {
        ++count;
    }
    return count;
}

/// `ON CONFLICT (client_tx_id) DO NOTHING` silences only a repeated pour.
bool silences_conflicts(const WriterStatement& statement) {
    const std::string& sql = statement.sql;
    return count_phrase(sql, {"OR", "IGNORE"}) + count_phrase(sql, {"REPLACE", "INTO"}) +
                   count_phrase(sql, {"CONFLICT", "DO"}) >
               0 &&
           statement.kind == WriterStatement::Kind::insert;
}

bool constrains_pours(const std::string& sql) {
    if (const StatementInfo info = analyze_statement(sql);
        info.alter == StatementInfo::Alter::add_column) {
        return info.table == "pours" &&
               count_phrase(sql, {"CHECK"}) + count_phrase(sql, {"NOT", "NULL"}) > 0;
    }
    const auto tokens = significant_tokens(sql);
    const auto is_on_pours = [](const auto& word, const auto& name) {
        return is_word(word, "ON") && unquoted_name(name) == "pours";
    };
    return count_phrase(sql, {"UNIQUE", "INDEX"}) > 0 &&
           std::ranges::adjacent_find(tokens, is_on_pours) != tokens.end();
}

}  // namespace

std::vector<std::string> find_silent_drops(Database& database) {
    std::vector<std::string> found;
    for (auto row = database.prepare(sql_objects_of_pours); row.step();) {
        const std::string sql = row.text(2);
        if (row.text(0) == "trigger" && analyze_trigger(sql).raises_ignore) {
            found.push_back(fmt::format("RAISE(IGNORE) in a trigger on pours ({})", row.text(1)));
        }
        if (row.text(0) != "table") {
            continue;
        }
        for (const std::string_view action : {"IGNORE", "REPLACE"}) {
            // After NOT NULL, REPLACE only stores the default.
            const std::size_t harmless =
                action == "REPLACE" ? count_phrase(sql, {"NULL", "ON", "CONFLICT", action}) : 0;
            // They are numbered, so that an earlier one doesn't excuse a new one.
            for (std::size_t i = 1; i + harmless <= count_phrase(sql, {"ON", "CONFLICT", action});
                 ++i) {
                found.push_back(fmt::format(
                    "ON CONFLICT {} in the table pours{}",
                    action,
                    i == 1 ? "" : fmt::format(" ({})", i)
                ));
            }
        }
    }
    return found;
}

void refuse_silenced_constraints(
    const revision::Section& upgrade, const std::vector<WriterStatement>& registered
) {
    const auto insert = std::ranges::find_if(registered, silences_conflicts);
    const auto constraint =
        std::ranges::find_if(upgrade.statements, constrains_pours, &revision::Statement::text);
    if (insert != registered.end() && constraint != upgrade.statements.end()) {
        throw Error(
            ErrorKind::refused,
            "revision_sql_forbidden",
            fmt::format(
                "line {} adds a constraint to pours, and {} would skip or replace a pour that "
                "violates it, without an error",
                constraint->line,
                insert->name
            ),
            "Leave the constraint out, or first give the tap's program a plain INSERT."
        );
    }
}

}  // namespace tapline::journal
