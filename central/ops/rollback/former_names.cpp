#include "central/ops/rollback/former_names.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

namespace {

std::vector<std::string> columns_in(pg::Session& session, const std::string& table) {
    return pg::shared_table(session, session, table).columns;
}

}  // namespace

FormerNames::FormerNames(pg::Session& failed, pg::Session& copy, const ChangeEffects& effects) {
    if (effects.may_write_anything || effects.renames.empty()) {
        return;
    }
    WritesByTable writes = by_table(copy, effects.writes);
    std::vector<Rename> tables_first = effects.renames;
    std::ranges::sort(tables_first, {}, &Rename::column);
    std::map<std::string, std::string> present_names;
    for (const Rename& rename : tables_first) {
        const auto found = tables_called(copy, rename.table);
        if (found.size() != 1) {
            continue;
        }
        const std::string& table = found.front();
        const auto before = columns_in(copy, table);
        const TableWrites& written = writes[table];
        std::string& present = present_names.try_emplace(table, table).first->second;
        if (rename.column.empty()) {
            const auto renamed = tables_called(failed, {rename.table.schema, rename.new_name});
            const bool is_rewritten =
                written.inserts_or_deletes ||
                std::ranges::find_first_of(before, written.updated) != before.end();
            if (renamed.size() == 1 && !is_rewritten && !has_table(failed, table) &&
                !has_table(copy, renamed.front())) {
                present = tables_.emplace_back(renamed.front());
                table_statements_.push_back(fmt::format(
                    "ALTER TABLE {} RENAME TO {}", present, pg::quote_name(copy, rename.table.name)
                ));
            }
            continue;
        }
        Column column{
            table, pg::quote_name(copy, rename.column), pg::quote_name(copy, rename.new_name)};
        const auto now = columns_in(failed, present);
        const bool is_renamed = std::ranges::contains(before, column.former) &&
                                !std::ranges::contains(now, column.former) &&
                                std::ranges::contains(now, column.present) &&
                                !std::ranges::contains(before, column.present);
        if (is_renamed && !std::ranges::contains(written.updated, column.former)) {
            tables_.push_back(present);
            columns_.push_back(std::move(column));
        }
    }
}

void FormerNames::apply(pg::Session& failed, pg::Session& copy) const {
    for (const std::string& statement : table_statements_) {
        failed.run(statement);
    }
    for (const Column& column : columns_) {
        pg::Savepoint attempt(failed);
        failed.run(fmt::format(
            "ALTER TABLE {} RENAME {} TO {}", column.table, column.present, column.former
        ));
        if (!std::ranges::contains(
                pg::shared_table(failed, copy, column.table).converted, column.former
            )) {
            attempt.release();
        }
    }
}

}  // namespace tapline::change
