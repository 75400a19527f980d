// PostgreSQL's parse tree, as libpg_query gives it, without showing JSON to its users.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace tapline::sql {

/// A place in a parse tree, or nothing. Cheap to copy; valid as long as its Tree. A node of a known
/// type stands bare, one of any type in a wrapper {"AlterTableStmt": {…}}: reading a field looks
/// through the wrapper.
class Node {
  public:
    Node() = default;

    explicit Node(const nlohmann::json* value) noexcept : value_(value) {}

    explicit operator bool() const noexcept { return value_ != nullptr; }

    bool operator==(const Node&) const = default;

    /// Nothing for a field that isn't there; PostgreSQL leaves out what is null, 0 or false.
    [[nodiscard]] Node operator[](const char* field) const;
    /// Name of the wrapper; "" for a bare node.
    [[nodiscard]] std::string_view type() const;

    [[nodiscard]] bool is(std::string_view wrapper) const { return type() == wrapper; }

    /// "" for nothing and for what isn't a string.
    [[nodiscard]] std::string text() const;
    [[nodiscard]] std::int64_t number() const;
    [[nodiscard]] bool flag() const;
    /// Elements of an array; none for anything else.
    [[nodiscard]] std::vector<Node> items() const;
    /// sval of String nodes: a dotted name, a list of columns.
    [[nodiscard]] std::vector<std::string> strings() const;

  private:
    friend void walk(Node, const std::function<bool(std::string_view, Node)>&);
    friend class Tree;
    const nlohmann::json* value_ = nullptr;
};

/// Visits every object below and including node. key: the wrapper's name or the field's, so that a
/// table is seen as "RangeVar" or "relation". false: don't look inside this one.
void walk(Node node, const std::function<bool(std::string_view key, Node)>& visit);

struct SyntaxProblem {
    std::string message;     ///< PostgreSQL's words
    std::size_t offset = 0;  ///< bytes into the text
};

/// The statements of one text. Movable; its nodes stay valid.
class Tree {
  public:
    /// Accepts the SQL of PostgreSQL 15 to 17. A word that became a keyword after 15 is read as a
    /// name where possible, which shifts the `location` of later nodes. A statement nested deeper
    /// than max_nesting is a problem too, because it could overflow the parser's stack.
    /// The common DDL of 18 is read too (newer_syntax.hpp). It sets these flags on a Constraint:
    /// is_virtual, is_not_null (on a CHECK), not_enforced and is_temporal.
    static Tree parse(const std::string& sql);
    /// The body of a DO block, from DECLARE or BEGIN to END. Its nodes are PL/pgSQL's own.
    static Tree parse_plpgsql(const std::string& body);
    /// The same for one CREATE FUNCTION statement in PL/pgSQL, whose AS clause is `body`.
    static Tree parse_plpgsql_function(const std::string& definition, const std::string& body);
    /// Parses the statement, expression or assignment in a PLpgSQL_expr node.
    static Tree parse_embedded(Node expression);

    Tree(Tree&&) noexcept;
    Tree& operator=(Tree&&) noexcept;
    ~Tree();

    [[nodiscard]] const std::optional<SyntaxProblem>& problem() const noexcept { return problem_; }

    /// Each wrapped by its type; PL/pgSQL: the functions.
    [[nodiscard]] std::vector<Node> statements() const;
    /// Returns the only statement, or nothing if there are none or several.
    [[nodiscard]] Node statement() const;

    /// Gives up the whole tree, for a caller that transforms it.
    [[nodiscard]] nlohmann::json release() &&;

  private:
    Tree();
    static Tree parse_any_version(const std::string& sql, int mode);
    static Tree parse_with_rewrites(std::string sql, int mode);
    static Tree run_parser(const std::string& sql, int mode);

    std::unique_ptr<nlohmann::json> json_;
    std::optional<SyntaxProblem> problem_;
};

/// Set operations and joins of one statement.
inline constexpr std::size_t max_set_operations = 4'000;
/// Brackets inside each other.
inline constexpr std::size_t max_nesting = 1'000;
/// Operators in a row without a comma between them.
inline constexpr std::size_t max_chain = 20'000;
/// Clauses of PostgreSQL 18 in one statement. Each costs another run of the parser.
inline constexpr std::size_t max_syntax_rewrites = 200;

}  // namespace tapline::sql
