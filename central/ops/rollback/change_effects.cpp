#include "central/ops/rollback/change_effects.hpp"

#include <algorithm>

#include "central/db/pg/quote.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

using WriteKind = sql::Write::Kind;

// $1 schema or '', $2 name
constexpr std::string_view tables_called_sql = R"sql(
SELECT (pg_identify_object('pg_class'::regclass, coalesce(pg_partition_root(c.oid), c.oid), 0)).identity
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND $1::name IN ('', n.nspname) AND c.relname = $2::name
    AND n.nspname !~ '^(pg_|tapline(_rekey[0-9]+)?$)'
)sql";

sql::Name former_table(const std::vector<Rename>& renames, const sql::Name& table) {
    for (const Rename& rename : renames) {
        if (rename.column.empty() && table.may_be({rename.table.schema, rename.new_name})) {
            return rename.table;
        }
    }
    return table;
}

std::string former_column(
    const std::vector<Rename>& renames, const sql::Name& table, const std::string& column
) {
    for (const Rename& rename : renames) {
        if (!rename.column.empty() && rename.table.may_be(table) && rename.new_name == column) {
            return rename.column;
        }
    }
    return column;
}

void add_rename(ChangeEffects& effects, const sql::Name& table, sql::Node statement) {
    const std::string type = statement["renameType"].text();
    Rename rename{table, "", statement["newname"].text()};
    if (type == "OBJECT_COLUMN") {
        rename.column = former_column(effects.renames, table, statement["subname"].text());
        effects.writes.push_back({WriteKind::update, table, {rename.new_name}});
    } else if (type == "OBJECT_TABLE") {
        effects.writes.push_back({WriteKind::insert, {table.schema, rename.new_name}});
    } else {
        return;
    }
    std::erase_if(effects.renames, [&rename](const Rename& earlier) {
        return earlier.table.may_be(rename.table) && earlier.column == rename.column;
    });
    effects.renames.push_back(std::move(rename));
}

/// Whether the write is an `ALTER c TYPE t USING c::t` of this statement.
bool only_casts(sql::Node statement, const sql::Write& write) {
    return std::ranges::any_of(statement["cmds"].items(), [&write](sql::Node command) {
        const sql::Node value = command["def"]["raw_default"];
        return value.is("TypeCast") &&
               std::ranges::contains(write.columns, command["name"].text()) &&
               value["arg"]["fields"].strings() == write.columns;
    });
}

/// "rekey1_contract"
bool is_conversion_step(std::string_view id) {
    return take_prefix(id, "rekey") && id.find('_') > 0 &&
           id.find_first_not_of("0123456789") == id.find('_');
}

}  // namespace

void ChangeEffects::add(const std::string& statement, const sql::StatementInfo& info) {
    const sql::Tree tree = sql::Tree::parse(statement);
    const sql::Node node = tree.statement();
    may_write_anything |= info.may_write_anything;
    for (sql::Write write : info.writes) {
        if (write.kind == WriteKind::alter_type || only_casts(node, write)) {
            continue;
        }
        write.table = former_table(renames, write.table);
        for (std::string& column : write.columns) {
            column = former_column(renames, write.table, column);
        }
        writes.push_back(std::move(write));
    }
    const sql::Name table = former_table(renames, sql::table_name(node["relation"]));
    if (node.is("RenameStmt")) {
        add_rename(*this, table, node);
    } else if (node.is("CreateStmt")) {
        writes.push_back({WriteKind::insert, table});
    } else if (node.is("CreateTableAsStmt")) {
        writes.push_back({WriteKind::insert, sql::table_name(node["into"]["rel"])});
    }
    for (const sql::Node command : node["cmds"].items()) {
        if (command["subtype"].text() == "AT_AddColumn") {
            writes.push_back({WriteKind::update, table, {command["def"]["colname"].text()}});
        }
    }
}

ChangeEffects read_effects(pg::Session& copy, const Record& record) {
    ChangeEffects effects;
    sql::EffectResolver resolver(copy);
    // Every plan counts, because a statement that was corrected later may have run in part.
    std::vector<std::filesystem::path> files = record.versions_of("statements.json");
    files.resize(std::max<std::size_t>(files.size(), 1), record.file("statements.json"));
    std::vector<preflight::DryRunStep> steps;
    for (const std::filesystem::path& file : files) {
        if (const auto planned = read_statements(file)) {
            steps.insert(steps.end(), planned->steps.begin(), planned->steps.end());
        } else {
            effects.may_write_anything = true;
        }
    }
    for (const preflight::DryRunStep& step : steps) {
        if (step.lineage == revision::LineageName::tapline) {
            continue;
        }
        for (const preflight::DryRunStatement& statement : step.statements) {
            if (!statement.text) {
                effects.may_write_anything = true;
                continue;
            }
            const std::string text = sql::bind_keys(*statement.text);
            sql::StatementInfo info = resolver.resolve(sql::analyze(text));
            // The dynamic SQL of a key conversion writes no rows.
            info.may_write_anything &= !is_conversion_step(step.id);
            effects.add(text, info);
            resolver.define(text);
        }
    }
    return effects;
}

sql::StatementInfo analyze_downgrades(const Plan& plan) {
    sql::StatementInfo effects;
    for (const auto& part : planned_files(plan)) {
        for (const PlannedStep& step : plan.steps) {
            if (step.lineage != revision::to_string(part.name)) {
                continue;
            }
            for (const auto& statement : part.lineage.at(step.id).downgrade.statements) {
                effects.add(sql::analyze(sql::bind_keys(statement.text)));
            }
        }
    }
    return effects;
}

std::vector<std::string> tables_called(pg::Session& session, const sql::Name& name) {
    return pg::first_column(session.query(tables_called_sql, name.schema, name.name));
}

WritesByTable by_table(pg::Session& session, const std::vector<sql::Write>& writes) {
    WritesByTable tables;
    for (const sql::Write& write : writes) {
        for (const std::string& name : tables_called(session, write.table)) {
            TableWrites& table = tables[name];
            table.inserts_or_deletes |= write.kind != WriteKind::update;
            auto& columns = write.kind == WriteKind::update ? table.updated : table.inserted;
            for (const std::string& column : write.columns) {
                columns.push_back(pg::quote_name(session, column));
            }
        }
    }
    return tables;
}

}  // namespace tapline::change
