#include "central/schema/rekey/key_usage.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "central/db/sql/analyze.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "common/strings.hpp"

namespace tapline::rekey {

namespace {

bool is_narrow_type(const std::string& type) {
    return type == "integer" || type == "smallint";
}

std::string alias_or_name(sql::Node range) {
    return range["alias"] ? range["alias"]["aliasname"].text() : range["relname"].text();
}

/// Returns the expressions that a query gives back. Of a VALUES list, that is the first row.
std::vector<sql::Node> output_expressions(sql::Node query) {
    if (const auto rows = query["valuesLists"].items(); !rows.empty()) {
        return rows.front()["items"].items();
    }
    auto targets = query[query["relation"] ? "returningList" : "targetList"].items();
    for (sql::Node& target : targets) {
        target = target["val"];
    }
    return targets;
}

/// Returns the tables and subqueries that a query reads directly.
std::vector<sql::Node> row_sources(sql::Node query) {
    std::vector<sql::Node> sources;
    for (const char* clause : {"relation", "fromClause", "usingClause"}) {
        walk(query[clause], [&sources](std::string_view key, sql::Node node) {
            if (node["relname"] || node["subquery"]) {
                sources.push_back(node);
            }
            return key == "JoinExpr";
        });
    }
    return sources;
}

/// Adds the findings of one statement. Aliases count in the whole statement, whatever their scope.
class KeyUsageScanner {
  public:
    KeyUsageScanner(sql::Node statement, const KeyTable& table, KeyUsage& usage)
        : statement_(statement), table_(table), usage_(usage) {
        walk(statement, [this](std::string_view key, sql::Node node) {
            if (key == "CommonTableExpr") {
                with_queries_[node["ctename"].text()] = node["ctequery"];
            } else if (node["relname"]) {
                (is_table(node) ? own_aliases_ : other_aliases_).insert(alias_or_name(node));
            }
            return key != "LockingClause";
        });
    }

    void scan() {
        const sql::StatementInfo info = sql::analyze(statement_);
        for (const sql::Write& write : info.writes) {
            usage_.inserts_by_position |= write.positional && write.table.may_be(table_.name);
        }
        walk(statement_, [this](std::string_view key, sql::Node node) {
            scan_node(key, node);
            return true;
        });
    }

    /// The statement's rows are assigned to a list of variables.
    void scan_as_assignment() { usage_.uses_row_by_position |= expands_row(statement_); }

    /// The statement's rows are the function's result.
    void scan_as_result(const std::vector<std::string>& types) {
        sql::Node query = statement_;
        while (query["larg"]) {
            query = query["larg"];
        }
        const auto outputs = output_expressions(query);
        if (table_.is_result_row) {
            usage_.uses_row_by_position |= outputs.size() > 1;
            return;
        }
        if (!types.empty() && expands_row(query)) {
            usage_.uses_row_by_position = true;
            usage_.returns_key_as_integer |= std::ranges::any_of(types, is_narrow_type);
        }
        for (std::size_t i = 0; i < std::min(outputs.size(), types.size()); ++i) {
            usage_.returns_key_as_integer |= is_narrow_type(types[i]) && has_key_type(outputs[i]);
        }
    }

  private:
    void scan_node(std::string_view key, sql::Node node) {
        if (key == "InsertStmt") {
            usage_.uses_row_by_position |= expands_row(node["selectStmt"]);
        } else if (key != "JoinExpr" && node["larg"]) {
            usage_.uses_row_by_position |= expands_row(node["larg"]) != expands_row(node["rarg"]);
        } else if (key == "TypeCast" && node["arg"].is("RowExpr")) {
            usage_.uses_row_by_position |=
                std::ranges::contains(node["typeName"]["names"].strings(), table_.name.name);
        } else if (key == "SortBy") {
            usage_.orders_by_key |= is_key(node["node"]);
        } else if (key == "A_Expr") {
            const std::string name = joined(node["name"].strings());
            const bool compares_order =
                name == "<" || name == "<=" || name == ">" || name == ">=" || name == "BETWEEN";
            usage_.orders_by_key |=
                compares_order && (is_key(node["lexpr"]) || is_key(node["rexpr"]));
        } else if (key == "FuncCall" || key == "funccall") {
            scan_call(node);
        }
    }

    void scan_call(sql::Node call) {
        usage_.orders_by_key |= is_min_or_max_of_key(call);
        const auto arguments = call["args"].items();
        std::int64_t position = 0;
        for (const sql::Node argument : arguments) {
            ++position;
            if (has_key_type(argument.is("NamedArgExpr") ? argument["arg"] : argument)) {
                usage_.arguments.push_back(
                    {sql::function_name(call),
                     std::ssize(arguments),
                     position,
                     argument["name"].text()}
                );
            }
        }
    }

    [[nodiscard]] bool is_table(sql::Node range) const {
        const sql::Name name = sql::table_name(range);
        return name.may_be(table_.name) ||
               std::ranges::contains(table_.transition_tables, name.text());
    }

    /// An unknown qualifier is a variable or a subquery, which may hold a row of the table.
    [[nodiscard]] bool may_be_row(const std::string& qualifier) const {
        if (qualifier == "new" || qualifier == "old") {
            return table_.is_trigger_row;
        }
        return own_aliases_.contains(qualifier) || !other_aliases_.contains(qualifier);
    }

    [[nodiscard]] bool is_key(sql::Node expression) const {
        const auto parts = expression["fields"].strings();
        if (parts.empty() || !std::ranges::contains(table_.keys, parts.back())) {
            return false;
        }
        return parts.size() == 1 ? !own_aliases_.empty() : may_be_row(parts[parts.size() - 2]);
    }

    [[nodiscard]] bool is_min_or_max_of_key(sql::Node call) const {
        const std::string name = sql::function_name(call).name;
        const auto arguments = call["args"].items();
        return (name == "min" || name == "max") && arguments.size() == 1 && is_key(arguments[0]);
    }

    [[nodiscard]] bool has_key_type(sql::Node expression) const {
        if (expression.is("CoalesceExpr")) {
            return std::ranges::any_of(expression["args"].items(), [this](sql::Node argument) {
                return has_key_type(argument);
            });
        }
        return is_key(expression) || is_min_or_max_of_key(expression);
    }

    /// Whether a `*` in the query's output stands for the table's columns, also through subqueries.
    [[nodiscard]] bool expands_row(sql::Node query) const {
        std::vector<sql::Node> queries{query};
        for (std::size_t i = 0; i < queries.size(); ++i) {
            std::vector<sql::Node> inner{queries[i]["larg"], queries[i]["rarg"]};
            for (const sql::Node output : output_expressions(queries[i])) {
                if (is_star_of_table(output, queries[i], inner)) {
                    return true;
                }
            }
            // Each query is visited once, so a recursive WITH ends too.
            for (const sql::Node next : inner) {
                if (next && !std::ranges::contains(queries, next)) {
                    queries.push_back(next);
                }
            }
        }
        return false;
    }

    /// Adds the subqueries that the star covers to `inner`.
    bool is_star_of_table(sql::Node output, sql::Node query, std::vector<sql::Node>& inner) const {
        const bool in_brackets = output.is("A_Indirection");  // (OLD).*
        const auto fields = output[in_brackets ? "indirection" : "fields"].items();
        const auto qualifiers = (in_brackets ? output["arg"] : output)["fields"].strings();
        if (fields.empty() || !fields.back().is("A_Star")) {
            return false;
        }
        bool is_variable = !qualifiers.empty();
        for (const sql::Node source : row_sources(query)) {
            if (!qualifiers.empty() && qualifiers.back() != alias_or_name(source)) {
                continue;
            }
            if (is_table(source)) {
                return true;
            }
            is_variable = false;
            const auto with = with_queries_.find(source["relname"].text());
            inner.push_back(with == with_queries_.end() ? source["subquery"] : with->second);
        }
        return is_variable && may_be_row(qualifiers.back());
    }

    sql::Node statement_;
    const KeyTable& table_;
    KeyUsage& usage_;
    std::set<std::string> own_aliases_;
    std::set<std::string> other_aliases_;
    std::map<std::string, sql::Node> with_queries_;
};

void scan_plpgsql_keys(const FunctionSource& function, const KeyTable& table, KeyUsage& usage) {
    const auto visit = [&](std::string_view key, sql::Node node) {
        if (key == "PLpgSQL_expr") {
            const sql::Tree tree = sql::Tree::parse_embedded(node);
            KeyUsageScanner(tree.statement(), table, usage).scan();
        } else if (const sql::Node query = node[node["sqlstmt"] ? "sqlstmt" : "query"]) {
            const sql::Tree tree = sql::Tree::parse_embedded(query);
            KeyUsageScanner scanner(tree.statement(), table, usage);
            if (key == "PLpgSQL_stmt_return_query") {
                scanner.scan_as_result(function.result_types);
            } else if (node[node["target"] ? "target" : "var"]["fields"].items().size() > 1) {
                scanner.scan_as_assignment();
            }
        }
        return true;
    };
    const sql::Tree tree = sql::Tree::parse_plpgsql_function(function.definition, function.body);
    for (const sql::Node root : tree.statements()) {
        walk(root, visit);
    }
}

}  // namespace

KeyUsage key_usage(const FunctionSource& function, const KeyTable& table) {
    KeyUsage usage;
    usage.is_opaque = sql::analyze_function(function.definition).body.may_write_anything;
    if (function.language == "plpgsql") {
        scan_plpgsql_keys(function, table, usage);
    } else if (function.language == "sql") {
        const sql::Tree tree = sql::Tree::parse(function.body);
        const auto statements = tree.statements();
        for (const sql::Node statement : statements) {
            KeyUsageScanner scanner(statement, table, usage);
            scanner.scan();
            if (statement == statements.back()) {
                scanner.scan_as_result(function.result_types);
            }
        }
    }
    return usage;
}

KeyUsage key_usage_of_query(const std::string& query, const KeyTable& table) {
    KeyUsage usage;
    const sql::Tree tree = sql::Tree::parse(query);
    usage.is_opaque = tree.problem().has_value();
    KeyUsageScanner(tree.statement(), table, usage).scan();
    return usage;
}

}  // namespace tapline::rekey
