#include "central/schema/catalog/normalise.hpp"

#include <optional>

#include <nlohmann/json.hpp>

#include "central/db/sql/parse_tree.hpp"
#include "common/json_text.hpp"

namespace tapline::catalog {

namespace {

using ParseTree = nlohmann::json;

/// The statements in which a piece can stand alone, the commonest first.
struct Frame {
    std::string_view before;
    std::string_view after;
};

constexpr Frame frames[] = {
    {"SELECT (", "\n)"},                                           // expression
    {"", ""},                                                      // statement, query
    {"ALTER TABLE t ADD CONSTRAINT c ", ""},                       // constraint
    {"CREATE TABLE t (a int) PARTITION BY ", ""},                  // partition key
    {"CREATE TABLE t PARTITION OF p ", ""},                        // partition bound
    {"CREATE FUNCTION f(", "\n) RETURNS int LANGUAGE sql AS ''"},  // arguments
    {"CREATE FUNCTION f() RETURNS int LANGUAGE sql ", ""},         // SQL body
};

bool is_position(const std::string& key) {
    return key == "location" || key.ends_with("_location") || key == "stmt_len" ||
           key.ends_with("list_start") || key.ends_with("list_end");
}

void drop_positions(ParseTree& node) {
    if (node.is_object()) {
        for (auto it = node.begin(); it != node.end();) {
            it = is_position(it.key()) ? node.erase(it) : std::next(it);
        }
    }
    if (node.is_structured()) {
        for (ParseTree& child : node) {
            drop_positions(child);
        }
    }
}

/// The TypeCast in a node, or nullptr.
ParseTree* cast_in(ParseTree& node) {
    if (!node.is_object()) {
        return nullptr;
    }
    const auto found = node.find("TypeCast");
    return found == node.end() || !found->contains("arg") || !found->contains("typeName") ? nullptr
                                                                                          : &*found;
}

bool is_type(const ParseTree& type, std::string_view name) {
    if (type.contains("typmods") || type.contains("arrayBounds") || !type.contains("names")) {
        return false;
    }
    const ParseTree& names = type.at("names");
    return !names.empty() && names.back().value("/String/sval"_json_pointer, "") == name;
}

ParseTree cast_to(ParseTree node, const ParseTree& type) {
    return ParseTree{{"TypeCast", {{"arg", std::move(node)}, {"typeName", type}}}};
}

/// (ARRAY[a, b])::T[] -> ARRAY[a::T, b::T]; an empty array keeps its cast, which is its type.
bool push_into_array(ParseTree& node) {
    ParseTree* cast = cast_in(node);
    if (cast == nullptr || !cast->at("typeName").contains("arrayBounds")) {
        return false;
    }
    ParseTree& argument = cast->at("arg");
    const auto array = argument.find("A_ArrayExpr");
    if (array == argument.end() || !array->contains("elements")) {
        return false;
    }
    const ParseTree array_type = cast->at("typeName");
    ParseTree element_type = array_type;
    element_type.erase("arrayBounds");
    for (ParseTree& element : array->at("elements")) {
        const bool nested = element.contains("A_ArrayExpr");
        element = cast_to(std::move(element), nested ? array_type : element_type);
    }
    ParseTree pushed = std::move(argument);
    node = std::move(pushed);
    return true;
}

/// (x::T)::T -> x::T, and ('x'::varchar)::text -> 'x'::text.
bool drop_inner_cast(ParseTree& node) {
    ParseTree* outer = cast_in(node);
    ParseTree* inner = outer == nullptr ? nullptr : cast_in(outer->at("arg"));
    if (inner == nullptr) {
        return false;
    }
    const bool same = outer->at("typeName") == inner->at("typeName");
    const bool literal =
        inner->at("arg").contains("A_Const") && inner->at("arg").at("A_Const").contains("sval") &&
        is_type(inner->at("typeName"), "varchar") && is_type(outer->at("typeName"), "text");
    if (!same && !literal) {
        return false;
    }
    ParseTree argument = std::move(inner->at("arg"));
    outer->at("arg") = std::move(argument);
    return true;
}

/// timezone('utc', now()) -> CURRENT_TIMESTAMP AT TIME ZONE 'utc': the same functions, and a dump
/// of an older server calls them by name.
void name_call(ParseTree& node) {
    const auto call = node.is_object() ? node.find("FuncCall") : node.end();
    if (call == node.end() || !call->contains("funcname")) {
        return;
    }
    call->erase("funcformat");
    ParseTree& names = call->at("funcname");
    if (names.size() == 2 && names.front().value("/String/sval"_json_pointer, "") == "pg_catalog") {
        names.erase(0);
    }
    const bool now = names.size() == 1 && !call->contains("args") &&
                     names.front().value("/String/sval"_json_pointer, "") == "now";
    if (now) {
        node = ParseTree{{"SQLValueFunction", {{"op", "SVFOP_CURRENT_TIMESTAMP"}, {"typmod", -1}}}};
    }
}

/// The name that PostgreSQL gives a column whose value is a typed constant; otherwise empty.
std::string implied_column_name(sql::Node value) {
    if (value.is("CollateClause")) {
        return implied_column_name(value["arg"]);
    }
    if (value["subLinkType"].text() == "EXPR_SUBLINK") {
        sql::Node select = value["subselect"];
        while (select["larg"]) {
            select = select["larg"];
        }
        const std::vector<sql::Node> columns = select["targetList"].items();
        const sql::Node first = columns.empty() ? sql::Node() : columns.front();
        return first["name"] ? first["name"].text() : implied_column_name(first["val"]);
    }
    sql::Node inner = value;
    while (inner.is("TypeCast")) {
        inner = inner["arg"];
    }
    const std::vector<std::string> type = value["typeName"]["names"].strings();
    const bool is_unnamed = inner.is("A_Const") || inner["kind"].text() == "AEXPR_OP";
    return is_unnamed && !type.empty() ? type.back() : "";
}

/// 'x'::text AS text -> 'x'::text
void drop_implied_names(ParseTree& node) {
    // Only a SELECT has `op`. The targets of an UPDATE name the table's columns.
    const char* key = node.contains("op") ? "targetList" : "returningList";
    if (!node.contains(key)) {
        return;
    }
    for (ParseTree& column : node.at(key)) {
        const sql::Node target(&column);
        if (target["name"] && target["name"].text() == implied_column_name(target["val"])) {
            column.at("ResTarget").erase("name");
        }
    }
}

void apply_rules(ParseTree& node) {
    drop_implied_names(node);
    name_call(node);
    while (push_into_array(node) || drop_inner_cast(node)) {
    }
    if (node.is_structured()) {
        for (ParseTree& child : node) {
            apply_rules(child);
        }
    }
    // An inner cast may have become one of two casts only now.
    while (drop_inner_cast(node)) {
    }
}

/// t.a -> a, except in subqueries, where the bare name may be another table's column.
void drop_qualifier(ParseTree& node, const std::string& table) {
    if (!node.is_structured() || node.contains("SelectStmt")) {
        return;
    }
    if (node.contains("ColumnRef")) {
        ParseTree& fields = node.at("ColumnRef").at("fields");
        if (fields.size() == 2 && fields.back().contains("String") &&
            fields.front().value("/String/sval"_json_pointer, "") == table) {
            fields.erase(0);
        }
        return;
    }
    for (ParseTree& child : node) {
        drop_qualifier(child, table);
    }
}

/// PostgreSQL 15 qualifies the columns of a view of one table, and later versions don't.
void unqualify_single_table(ParseTree& tree) {
    const auto select = "/stmts/0/stmt/SelectStmt"_json_pointer;
    const auto from = select / "fromClause";
    if (!tree.contains(from / 0 / "RangeVar") || tree.at(from).size() != 1) {
        return;
    }
    const ParseTree& table = tree.at(from / 0 / "RangeVar");
    const std::string name = table.value("relname", "");
    drop_qualifier(tree.at(select), table.value("/alias/aliasname"_json_pointer, name));
}

std::optional<std::string> tree_of(const std::string& sql) {
    sql::Tree parsed = sql::Tree::parse(sql);
    // "1) ; SELECT (2" is no expression: a frame must stay one statement.
    if (!parsed.statement()) {
        return std::nullopt;
    }
    ParseTree tree = std::move(parsed).release();
    drop_positions(tree);
    apply_rules(tree);
    unqualify_single_table(tree);
    return json_text(tree);
}

std::string words_of(std::string_view text) {
    std::string words;
    for (const char c : text) {
        const bool space = c == ' ' || c == '\n' || c == '\t' || c == '\r';
        if (!space) {
            words += c;
        } else if (!words.empty() && words.back() != ' ') {
            words += ' ';
        }
    }
    return words;
}

}  // namespace

std::string normalised(std::string_view definition) {
    for (const Frame& frame : frames) {
        std::string sql(frame.before);
        sql.append(definition).append(frame.after);
        if (std::optional<std::string> tree = tree_of(sql)) {
            return std::move(*tree);
        }
    }
    return {};
}

bool same_definition(std::string_view a, std::string_view b) {
    if (a == b) {
        return true;
    }
    const std::string tree = normalised(a);
    return tree.empty() ? words_of(a) == words_of(b) : tree == normalised(b);
}

}  // namespace tapline::catalog
