#include "central/db/sql/comparisons.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "central/db/sql/parse_tree.hpp"

namespace tapline::sql {

namespace {

/// Returns the column references and parameters that an expression computes its value from. Those
/// in a condition or a subquery only select the value.
std::vector<Node> operands_of(Node expression) {
    std::vector<Node> operands;
    walk(expression, [&](std::string_view key, Node node) {
        if (key == "ParamRef" || (key == "ColumnRef" && !node["fields"].strings().empty())) {
            operands.push_back(node);
        }
        return key != "SubLink" && key != "CaseWhen" && key != "A_Indices";
    });
    return operands;
}

/// Returns the expression behind each output column of a SELECT, or of unnest(…) in FROM.
std::vector<Node> outputs_of(Node source) {
    std::vector<Node> outputs;
    for (const Node function : source["functions"].items()) {
        const Node call = function["items"].items().at(0);
        const bool unnests = std::ranges::contains(call["funcname"].strings(), "unnest");
        const auto columns = unnests ? call["args"].items() : std::vector<Node>(1);
        outputs.insert(outputs.end(), columns.begin(), columns.end());
    }
    const auto from = source["fromClause"].items();
    for (const Node target : source["targetList"].items()) {
        const auto fields = target["val"]["fields"].items();
        const bool expands = !fields.empty() && fields.back().is("A_Star") && !from.empty();
        const auto columns = expands ? outputs_of(from.front()) : std::vector<Node>{target["val"]};
        outputs.insert(outputs.end(), columns.begin(), columns.end());
    }
    return outputs;
}

class ParameterTracer {
  public:
    explicit ParameterTracer(int parameter) : parameter_(parameter) {}

    std::vector<ColumnPattern> trace(Node statement) {
        // An alias may rename another one, so repeat until no name is added.
        std::size_t known = 0;
        do {
            known = value_names_.size();
            walk(statement, [this](std::string_view key, Node node) {
                collect_names(key, node);
                return true;
            });
        } while (value_names_.size() > known);
        walk(statement, [this](std::string_view key, Node node) {
            collect_comparisons(key, node);
            return true;
        });
        return columns_;
    }

  private:
    [[nodiscard]] bool carries_value(Node expression) const {
        return std::ranges::any_of(operands_of(expression), [this](Node operand) {
            return operand["fields"] ? value_names_.contains(operand["fields"].strings().back())
                                     : operand["number"].number() == parameter_;
        });
    }

    void name_outputs(const std::vector<Node>& outputs, const std::vector<std::string>& names) {
        for (std::size_t i = 0; i < std::min(outputs.size(), names.size()); ++i) {
            if (!names[i].empty() && carries_value(outputs[i])) {
                value_names_.insert(names[i]);
            }
        }
    }

    void collect_names(std::string_view key, Node node) {
        const std::string alias = node["alias"]["aliasname"].text();
        const auto columns = node["alias"]["colnames"].strings();
        if (key == "RangeVar") {
            const std::string table = node["relname"].text();
            tables_[alias.empty() ? table : alias].insert(table);
        } else if (key == "RangeFunction") {
            name_outputs(outputs_of(node), columns.empty() ? std::vector{alias} : columns);
        } else if (key == "RangeSubselect") {
            name_outputs(outputs_of(node["subquery"]), columns);
        } else if (key == "CommonTableExpr") {
            with_queries_.insert(node["ctename"].text());
            name_outputs(outputs_of(node["ctequery"]), node["aliascolnames"].strings());
        } else if (key == "ResTarget") {
            name_outputs({node["val"]}, {node["name"].text()});
        }
    }

    void collect_comparisons(std::string_view key, Node node) {
        if (key == "A_Expr" && std::ranges::contains(node["name"].strings(), "=")) {
            compare(node["lexpr"], node["rexpr"]);
        } else if (key == "SubLink" && node["testexpr"]) {
            compare(node["testexpr"], node["subselect"]["targetList"]);
        } else if (key == "JoinExpr") {
            for (const std::string& name : value_names_) {
                if (node["isNatural"].flag() ||
                    std::ranges::contains(node["usingClause"].strings(), name)) {
                    columns_.push_back({"", name});
                }
            }
        }
    }

    void compare(Node left, Node right) {
        if (left.is("RowExpr") && right.is("RowExpr")) {
            const auto lefts = left["args"].items();
            const auto rights = right["args"].items();
            for (std::size_t i = 0; i < std::min(lefts.size(), rights.size()); ++i) {
                compare(lefts[i], rights[i]);
            }
            return;
        }
        if (carries_value(right)) {
            add_columns(left);
        }
        if (carries_value(left)) {
            add_columns(right);
        }
    }

    void add_columns(Node expression) {
        for (const Node operand : operands_of(expression)) {
            const auto parts = operand["fields"].strings();
            const auto tables = tables_.find(parts.size() > 1 ? parts[parts.size() - 2] : "");
            if (tables != tables_.end()) {
                for (const std::string& table : tables->second) {
                    columns_.push_back({with_queries_.contains(table) ? "" : table, parts.back()});
                }
            } else if (!parts.empty()) {
                columns_.push_back({"", parts.back()});
            }
        }
    }

    int parameter_;
    std::set<std::string> value_names_;  ///< of the columns that hold the parameter's value
    std::set<std::string> with_queries_;
    std::map<std::string, std::set<std::string>> tables_;  ///< by alias
    std::vector<ColumnPattern> columns_;
};

}  // namespace

std::vector<ColumnPattern> columns_compared_with(const std::string& sql, int parameter) {
    const Tree tree = Tree::parse(sql);
    if (tree.problem()) {
        return {ColumnPattern{}};
    }
    return ParameterTracer(parameter).trace(tree.statement());
}

}  // namespace tapline::sql
