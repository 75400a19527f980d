#include "central/ops/change/impact/unplanned_drops.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/steps.hpp"
#include "central/schema/lint/rekey_seal.hpp"
#include "central/schema/preflight/hazards.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

// An id survives a rename, but a constraint's is its name, since a new column type makes it anew.
// Its `oid` survives the renaming of its index. `needs` has the ids of what takes an object along
// without CASCADE.
constexpr std::string_view droppable_sql = R"sql(
WITH tables AS (
    SELECT c.oid, c.relname, c.relispartition, concat(nullif(n.nspname, 'public') || '.', c.relname) AS name
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p') AND c.oid >= 16384 AND n.nspname !~ '^(pg_|tapline)'
        AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (c.tableoid, c.oid) AND d.deptype = 'e')
), droppable (id, kind, relation, name, label, needs, oid) AS (
    SELECT oid::text, 'table', relname, relname, 'table ' || name,
        ARRAY(SELECT inhparent::text FROM pg_inherits WHERE inhrelid = oid AND relispartition), 0::oid FROM tables
    UNION ALL
    SELECT t.oid || '.' || attnum, 'column', relname, attname, format('table %s column %s', t.name, attname), ARRAY[t.oid::text], 0::oid
    FROM tables t JOIN pg_attribute ON attrelid = t.oid AND attnum > 0 AND NOT attisdropped AND (attislocal OR $1 <> '')
    UNION ALL
    SELECT t.oid || ' ' || conname, 'constraint', relname, conname, format('constraint %s on %s', conname, t.name),
        ARRAY[t.oid, confrelid]::text[] || ARRAY(SELECT t.oid || '.' || unnest(conkey)), pg_constraint.oid
    FROM tables t JOIN pg_constraint ON conrelid = t.oid AND contype NOT IN ('n', 't') AND (conislocal AND conparentid = 0 OR $1 <> '')
)
)sql";

constexpr std::string_view vanished_sql = R"sql(
, gone AS (
    SELECT * FROM json_to_recordset($1::json) AS b (id text, kind text, relation text, name text, label text, needs text[], oid oid)
    WHERE id NOT IN (SELECT id FROM droppable) AND oid NOT IN (SELECT oid FROM droppable WHERE oid <> 0))
SELECT kind, relation, name, label FROM gone WHERE NOT needs && ARRAY(SELECT id FROM gone) ORDER BY label
)sql";

struct VanishedObject {
    std::string kind;
    std::string table;
    std::string name;
    std::string label;  ///< as lint names it
};

/// Follows the object through a rename, by changing `gone`.
bool drops_by_name(const std::string& statement, VanishedObject& gone) {
    const auto has = [&statement](const std::string& word) {
        return sql::mentions(statement, {"", word});
    };
    if (!has(gone.table)) {
        return false;
    }
    const sql::Tree tree = sql::Tree::parse(statement);
    const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
    if (node.is("RenameStmt") && node["relation"]["relname"].text() == gone.table) {
        if (!node["subname"]) {
            gone.table = node["newname"].text();
        } else if (gone.kind == "column" && node["subname"].text() == gone.name) {
            gone.name = node["newname"].text();
        }
    }
    if (gone.kind == "constraint") {
        return has(gone.name);
    }
    if (node.is("AlterTableStmt")) {
        return gone.kind == "column" &&
               std::ranges::any_of(node["cmds"].items(), [&gone](sql::Node command) {
                   return command["subtype"].text() == "AT_DropColumn" &&
                          command["name"].text() == gone.name;
               });
    }
    return has("drop") && has("table") && (gone.kind == "table" || has(gone.name));
}

bool names_drop(const revision::Revision& file, VanishedObject& gone) {
    const auto drops_it = [&gone](const revision::Statement& statement) {
        return drops_by_name(statement.text, gone);
    };
    const auto allows_it = [&gone](const revision::Allowance& allowance) {
        return allowance.reason.find(gone.label) != std::string::npos &&
               allowance.reason.find(gone.label + " column ") == std::string::npos;
    };
    // A generated key conversion looks names up as it runs.
    return lint::is_sealed(file) || std::ranges::any_of(file.upgrade.statements, drops_it) ||
           std::ranges::any_of(file.upgrade.allowances, allows_it);
}

}  // namespace

std::string list_droppable(const pg::ConnectOptions& copy) {
    const std::string sql =
        fmt::format("{} SELECT coalesce(json_agg(d), '[]') FROM droppable d", droppable_sql);
    return std::string(pg::Session(copy).query(sql, "")[0].text(0));
}

void refuse_unplanned_drops(
    const pg::ConnectOptions& copy,
    const std::string& before,
    const Plan& plan,
    const revision::LineageSet& set
) {
    auto vanished = pg::decode_all<VanishedObject>(
        pg::Session(copy).query(fmt::format("{}{}", droppable_sql, vanished_sql), before)
    );
    const auto steps =
        steps_to_do(plan, set, plan.begins_at).value_or(std::vector<revision::PartStep>());
    std::erase_if(vanished, [&](VanishedObject gone) {
        return std::ranges::any_of(steps, [&](const revision::PartStep& step) {
            return names_drop(set[step.part].lineage.at(step.step.id), gone);
        });
    });
    if (vanished.empty()) {
        return;
    }
    const lint::Report linted = preflight::upgrade_findings(set, plan.begins_at, steps);
    std::vector<std::string> labels;
    for (const VanishedObject& gone : vanished) {
        if (!linted.cascaded.contains(gone.label)) {
            labels.push_back(gone.label);
        }
    }
    if (!labels.empty()) {
        throw Error(
            ErrorKind::refused,
            "unplanned_drop",
            fmt::format(
                "the steps drop what the plan doesn't name: {}. Drop it by name, or repeat these "
                "words in the reason of an `allow`",
                first_few(labels, 4)
            )
        );
    }
}

}  // namespace tapline::change
