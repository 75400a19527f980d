#include "central/db/sql/analyze.hpp"

#include <algorithm>
#include <array>

#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"

namespace tapline::sql {

namespace {

/// DO blocks inside DO blocks.
constexpr int max_block_depth = 8;

/// Their expressions are stored for later, or must be immutable.
constexpr std::array<std::string_view, 9> definition_nodes{
    "CreateStmt",
    "CreateForeignTableStmt",
    "CreateFunctionStmt",
    "CreateDomainStmt",
    "CreateTrigStmt",
    "CreatePolicyStmt",
    "AlterPolicyStmt",
    "IndexStmt",
    "ViewStmt"};

std::vector<std::string> target_columns(Node targets) {
    std::vector<std::string> columns;
    for (const Node target : targets.items()) {
        columns.push_back(target["name"].text());
    }
    return columns;
}

Node option_value(Node options, std::string_view name) {
    for (const Node option : options.items()) {
        if (option["defname"].text() == name) {
            return option["arg"];
        }
    }
    return {};
}

class Analyzer {
  public:
    explicit Analyzer(StatementInfo& info) : info_(info) {}

    void scan_sql(const Tree& tree) {
        info_.may_write_anything |= tree.problem().has_value();
        for (const Node statement : tree.statements()) {
            scan(statement);
        }
    }

    void scan_plpgsql(const Tree& tree) {
        info_.may_write_anything |= tree.problem().has_value();
        for (const Node function : tree.statements()) {
            walk(function, [this](std::string_view key, Node node) {
                if (key == "PLpgSQL_expr") {
                    scan_sql(Tree::parse_embedded(node));
                } else if (key == "PLpgSQL_stmt_dynexecute" || key == "PLpgSQL_stmt_dynfors" || node["dynquery"]) {
                    info_.may_write_anything = true;
                }
                return true;
            });
        }
    }

    void scan(Node root) {
        walk(root, [this](std::string_view key, Node node) { return enter(key, node); });
    }

  private:
    /// Returns whether the walk goes on inside the node. A WITH query hides the table of the same
    /// name from the rest of its statement, but from itself only if it is recursive.
    bool enter(std::string_view key, Node node) {
        const Node with = node["withClause"];
        if (!with) {
            return key != "withClause" && record(key, node);
        }
        const std::size_t outer_count = with_queries_.size();
        const auto queries = with["ctes"].items();
        if (with["recursive"].flag()) {
            for (const Node query : queries) {
                with_queries_.push_back(query["ctename"].text());
            }
        }
        for (const Node query : queries) {
            scan(query["ctequery"]);
            with_queries_.push_back(query["ctename"].text());
        }
        walk(node, [&](std::string_view inner_key, Node inner) {
            return inner == node ? record(key, node) : enter(inner_key, inner);
        });
        with_queries_.resize(outer_count);
        return false;
    }

    bool record(std::string_view key, Node node) {
        // FOR UPDATE OF lists aliases, which look like tables in the tree.
        if (std::ranges::contains(definition_nodes, key) || key == "LockingClause" ||
            (key == "AlterTableCmd" && node["subtype"].text() == "AT_ColumnDefault")) {
            return false;
        }
        if (key == "RangeVar") {
            const Name table = table_name(node);
            if (!table.schema.empty() || !std::ranges::contains(with_queries_, table.name)) {
                info_.reads.insert(table);
            }
        } else if (key == "FuncCall" || key == "funccall") {
            info_.calls.insert(function_name(node));
        } else if (key == "DoStmt") {
            scan_block(node["args"]);
        } else if (key == "ExecuteStmt") {
            info_.may_write_anything = true;
        } else if (key == "TruncateStmt") {
            for (const Node table : node["relations"].items()) {
                info_.writes.push_back({Write::Kind::remove, table_name(table)});
            }
            info_.may_write_anything |= node["behavior"].text() == "DROP_CASCADE";
            return false;
        } else if (node["relation"]) {
            record_target(key, node, table_name(node["relation"]));
        }
        return true;
    }

    void record_target(std::string_view key, Node node, const Name& table) {
        if (key == "InsertStmt") {
            record_insert(node, table);
        } else if (key == "UpdateStmt") {
            info_.writes.push_back({Write::Kind::update, table, target_columns(node["targetList"])}
            );
        } else if (key == "DeleteStmt" || key == "RefreshMatViewStmt") {
            info_.writes.push_back({Write::Kind::remove, table});
        } else if (key == "MergeStmt") {
            record_merge(node, table);
        } else if (key == "AlterTableStmt") {
            record_type_changes(node, table);
        } else if (key == "CopyStmt" && node["is_from"].flag()) {
            info_.writes.push_back(
                {Write::Kind::insert, table, node["attlist"].strings(), !node["attlist"]}
            );
        } else if (key == "CopyStmt") {
            info_.reads.insert(table);
        }
    }

    void record_insert(Node node, const Name& table) {
        const Node conflict = node["onConflictClause"];
        Write insert{Write::Kind::insert, table, target_columns(node["cols"])};
        insert.positional = insert.columns.empty() && node["selectStmt"];
        insert.has_returning = static_cast<bool>(node["returningList"]);
        insert.has_on_conflict = static_cast<bool>(conflict);
        const auto keys = target_columns(conflict["infer"]["indexElems"]);
        if (keys.size() == 1 && !conflict["infer"]["whereClause"]) {
            insert.conflict_column = keys.front();
        }
        info_.writes.push_back(std::move(insert));
        if (const Node assignments = conflict["targetList"]) {
            info_.writes.push_back({Write::Kind::update, table, target_columns(assignments)});
        }
    }

    void record_merge(Node node, const Name& table) {
        for (const Node clause : node["mergeWhenClauses"].items()) {
            const std::string command = clause["commandType"].text();
            const auto columns = target_columns(clause["targetList"]);
            if (command == "CMD_INSERT") {
                const bool positional = columns.empty() && clause["values"];
                info_.writes.push_back({Write::Kind::insert, table, columns, positional});
            } else if (command == "CMD_UPDATE") {
                info_.writes.push_back({Write::Kind::update, table, columns});
            } else if (command == "CMD_DELETE") {
                info_.writes.push_back({Write::Kind::remove, table});
            }
        }
    }

    void record_type_changes(Node node, const Name& table) {
        for (const Node command : node["cmds"].items()) {
            const std::string subtype = command["subtype"].text();
            if (subtype == "AT_AlterColumnType" || subtype == "AT_SetExpression") {
                const bool computes =
                    subtype == "AT_SetExpression" || command["def"]["raw_default"];
                const auto kind = computes ? Write::Kind::update : Write::Kind::alter_type;
                info_.writes.push_back({kind, table, {command["name"].text()}});
            }
        }
    }

    void scan_block(Node options) {
        const Node language = option_value(options, "language");
        if ((language && language["sval"].text() != "plpgsql") || block_depth_ == max_block_depth) {
            info_.may_write_anything = true;
            return;
        }
        ++block_depth_;
        scan_plpgsql(Tree::parse_plpgsql(option_value(options, "as")["sval"].text()));
        --block_depth_;
    }

    StatementInfo& info_;
    std::vector<std::string> with_queries_;  ///< the names in scope
    int block_depth_ = 0;
};

}  // namespace

Name table_name(Node range) {
    return {range["schemaname"].text(), range["relname"].text()};
}

Name function_name(Node node) {
    const auto parts = node["funcname"].strings();
    return {parts.size() > 1 ? parts[parts.size() - 2] : "", parts.empty() ? "" : parts.back()};
}

StatementInfo analyze(Node node) {
    StatementInfo info;
    Analyzer(info).scan(node);
    return info;
}

std::set<Name> StatementInfo::tables() const {
    std::set<Name> all = reads;
    for (const Write& write : writes) {
        all.insert(write.table);
    }
    return all;
}

void StatementInfo::add(const StatementInfo& inner) {
    reads.insert(inner.reads.begin(), inner.reads.end());
    writes.insert(writes.end(), inner.writes.begin(), inner.writes.end());
    calls.insert(inner.calls.begin(), inner.calls.end());
    may_write_anything |= inner.may_write_anything;
}

StatementInfo analyze(const std::string& sql) {
    StatementInfo info;
    const Tree tree = Tree::parse(sql);
    if (const auto statements = tree.statements(); !statements.empty()) {
        info.kind = statements.front().type();
    }
    Analyzer(info).scan_sql(tree);
    // The tokens also give the count for syntax that only a newer server knows.
    info.parameter_count = highest_parameter(sql);
    return info;
}

FunctionInfo analyze_function(const std::string& definition) {
    const Tree tree = Tree::parse(definition);
    const Node node = tree.statement().is("CreateFunctionStmt") ? tree.statement() : Node();
    const std::string language = option_value(node["options"], "language")["sval"].text();
    const auto source = option_value(node["options"], "as")["items"].strings();
    FunctionInfo function{function_name(node), {}};
    Analyzer analyzer(function.body);
    analyzer.scan(node["parameters"]);  // a call evaluates their defaults
    if (node["sql_body"]) {
        analyzer.scan(node["sql_body"]);
    } else if (language == "sql" && source.size() == 1) {
        analyzer.scan_sql(Tree::parse(source.front()));
    } else if (language == "plpgsql" && source.size() == 1) {
        analyzer.scan_plpgsql(Tree::parse_plpgsql_function(definition, source.front()));
    } else {
        function.body.may_write_anything = true;
    }
    return function;
}

}  // namespace tapline::sql
