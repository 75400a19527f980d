#include "central/db/settling_rules/analysis.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <tuple>

#include "central/db/sql/parse_tree.hpp"

namespace tapline::bar {

namespace {

[[noreturn]] void throw_no_column_list(const Rules& rules) {
    throw_invalid_rules(rules.name, "`book` isn't an INSERT that names its columns");
}

}  // namespace

const sql::StatementInfo& analysis_of(const SqlStatement& section) {
    static std::mutex mutex;
    static std::map<std::string, sql::StatementInfo> by_text;
    const std::lock_guard lock(mutex);
    const auto cached = by_text.find(section.sql);
    return cached != by_text.end()
               ? cached->second
               : by_text.emplace(section.sql, sql::analyze(section.sql)).first->second;
}

sql::Write find_pour_insert(const Rules& rules) {
    // A WITH clause may fill other tables too. The INSERT of the pours returns the new rows and
    // skips duplicates; among equals it is the first.
    const auto& writes = analysis_of(rules.book).writes;
    const auto insert = std::ranges::max_element(writes, {}, [](const sql::Write& write) {
        return std::tuple(
            write.kind == sql::Write::Kind::insert, write.has_returning, write.has_on_conflict
        );
    });
    if (insert == writes.end() || insert->kind != sql::Write::Kind::insert) {
        return {};
    }
    return *insert;
}

sql::Write pour_insert(const Rules& rules) {
    sql::Write insert = find_pour_insert(rules);
    if (!insert.table.name.empty() && insert.columns.empty()) {
        throw_no_column_list(rules);
    }
    return insert;
}

void require_pour_insert(const Rules& rules) {
    if (sql::Tree::parse(rules.book.sql).problem()) {
        throw_invalid_rules(
            rules.name,
            "tapline's parser can't read `book`; write it in the syntax of PostgreSQL 17"
        );
    }
    if (pour_insert(rules).columns.empty()) {
        throw_no_column_list(rules);
    }
}

}  // namespace tapline::bar
