#include "central/ops/change/impact/settling_impact.hpp"

#include <algorithm>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"

namespace tapline::change {

namespace {

// The columns that feed tapline.price_history. A trigger names its column last, except in t0008.
constexpr std::string_view price_columns_sql = R"sql(
SELECT n.nspname, c.relname, coalesce(a.args[t.tgnargs], 'sell_price_per_liter')
FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid JOIN pg_namespace n ON n.oid = c.relnamespace,
    string_to_array(encode(t.tgargs, 'escape'), E'\\000') AS a(args)
WHERE t.tgfoid = to_regproc('tapline.note_price') OR t.tgfoid = to_regproc('tapline.record_history') AND a.args[1] = 'price'
)sql";

std::vector<sql::Write> read_price_columns(pg::Session& session) {
    std::vector<sql::Write> columns;
    for (const pg::Row row : session.run(price_columns_sql)) {
        const sql::Name table{std::string(row.text(0)), std::string(row.text(1))};
        columns.push_back({sql::Write::Kind::update, table, {std::string(row.text(2))}});
    }
    return columns;
}

bool updates_any(const sql::StatementInfo& statement, const std::vector<sql::Write>& targets) {
    const auto overlap = [](const sql::Write& write, const sql::Write& target) {
        return write.kind == sql::Write::Kind::update && write.table.may_be(target.table) &&
               std::ranges::find_first_of(write.columns, target.columns) != write.columns.end();
    };
    return std::ranges::find_first_of(statement.writes, targets, overlap) != statement.writes.end();
}

struct SettlingFootprint {
    bool has_rules = false;
    sql::Write pours;
    sql::StatementInfo effects{};  ///< of all sections
    std::vector<sql::Write> balances{};
};

SettlingFootprint read_footprint(pg::Session& session, sql::EffectResolver& resolver) {
    const bar::Rules* rules = nullptr;
    try {
        rules = bar::choose_rules(session).rules;
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable) {
            throw;
        }
        return {false, bar::pour_insert(bar::built_in_rules().front())};
    }
    sql::StatementInfo sections;
    for (const bar::SqlStatement* section : bar::sections_of(*rules)) {
        if (!bar::is_operator_section(*section)) {
            sections.add(bar::analysis_of(*section));
        }
    }
    return {
        true,
        bar::pour_insert(*rules),
        resolver.resolve(sections),
        bar::analysis_of(rules->charge).writes};
}

bool rewrites_pours(const sql::StatementInfo& statement, const sql::Write& pours) {
    const auto is_settled = [&pours](const auto& column) {
        return std::ranges::contains(pours.columns, column);
    };
    return std::ranges::any_of(statement.writes, [&](const sql::Write& write) {
        if (write.kind == sql::Write::Kind::insert) {
            return false;
        }
        // If the rules don't show where pours go, they may be in any table.
        return pours.columns.empty() || (write.table.may_be(pours.table) &&
                                         (write.kind == sql::Write::Kind::remove ||
                                          std::ranges::any_of(write.columns, is_settled)));
    });
}

/// Returns a table of settling that the statement writes to, or "". Without rules any table counts.
std::string written_settling_table(
    const sql::StatementInfo& statement, const SettlingFootprint& settling
) {
    for (const sql::Write& write : statement.writes) {
        // Settling only adds to the pours, and a new type alone leaves the values as they are.
        if (write.table.may_be(settling.pours.table) ||
            write.kind == sql::Write::Kind::alter_type) {
            continue;
        }
        const auto is_written = [&write](const sql::Name& table) {
            return table.may_be(write.table);
        };
        if (!settling.has_rules || settling.effects.may_write_anything ||
            std::ranges::any_of(settling.effects.tables(), is_written)) {
            return write.table.text();
        }
    }
    return {};
}

std::string reason_to_hold(const sql::StatementInfo& statement, const SettlingFootprint& settling) {
    // These statements are in a revision only for their side effects, which may include DDL.
    if (statement.may_write_anything || statement.kind == "DoStmt" ||
        statement.kind == "CallStmt" || statement.kind == "SelectStmt") {
        return "the change runs code that may write to any table";
    }
    if (!settling.has_rules) {
        return "no settling rules fit the database yet";
    }
    const std::string table = written_settling_table(statement, settling);
    return table.empty() ? "" : "the change writes to " + table + ", which settling uses";
}

}  // namespace

SettlingImpact assess_settling_impact(
    pg::Session& session, const std::vector<std::string>& statements
) {
    sql::EffectResolver resolver(session);
    const SettlingFootprint settling = read_footprint(session, resolver);
    const std::vector<sql::Write> prices = read_price_columns(session);
    const sql::Write history{
        sql::Write::Kind::update, {"tapline", "price_history"}, {"old_price_per_liter"}};
    SettlingImpact impact;
    for (std::size_t i = 0; i < statements.size(); ++i) {
        const std::string& text = statements[i];
        const sql::StatementInfo statement = resolver.resolve(sql::analyze(sql::bind_keys(text)));
        impact.updates_prices |= updates_any(statement, prices);
        impact.updates_balances |= updates_any(statement, settling.balances);
        impact.updates_price_history |= updates_any(statement, {history});
        bool rewrites = rewrites_pours(statement, settling.pours);
        bool may_rewrite = statement.may_write_anything;
        if (!impact.first_write &&
            (rewrites || may_rewrite || !written_settling_table(statement, settling).empty())) {
            impact.first_write = i;
        }
        if (statement.kind == "CreateFunctionStmt") {
            // A trigger may call the new function without any statement naming it.
            const sql::FunctionInfo function = sql::analyze_function(text);
            rewrites = rewrites_pours(function.body, settling.pours);
            may_rewrite = function.body.may_write_anything &&
                          sql::mentions(text, {"", settling.pours.table.name});
        }
        resolver.define(text);
        if (rewrites) {
            impact.reason_to_hold_backup = "the change rewrites pours";
        } else if (may_rewrite && impact.reason_to_hold_backup.empty()) {
            impact.reason_to_hold_backup = "the change runs code that may rewrite pours";
        }
        if (impact.reason_to_hold_steps.empty()) {
            impact.reason_to_hold_steps = reason_to_hold(statement, settling);
        }
    }
    return impact;
}

}  // namespace tapline::change
