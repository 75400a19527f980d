#include "central/db/sql/parse_tree.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <pg_query.h>

#include <nlohmann/json.hpp>

#include "central/db/sql/newer_syntax.hpp"
#include "central/db/sql/newer_tree.hpp"
#include "common/json_text.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

namespace tapline::sql {

namespace {

using nlohmann::json;

/// The object inside {"Type": {…}}; nullptr when value isn't such a wrapper.
const json* wrapped(const json& value) {
    if (!value.is_object() || value.size() != 1) {
        return nullptr;
    }
    const auto only = value.begin();
    const char first = only.key().empty() ? 'x' : only.key().front();
    return first >= 'A' && first <= 'Z' && only->is_object() ? &*only : nullptr;
}

bool deepens(const revision::Token& token) {
    constexpr std::array<std::string_view, 4> words = {"UNION", "INTERSECT", "EXCEPT", "JOIN"};
    return std::any_of(words.begin(), words.end(), [&](std::string_view word) {
        return revision::is_word(token, word);
    });
}

/// What would make libpg_query recurse too deep; nullopt: nothing.
std::optional<SyntaxProblem> too_deep(const std::string& sql) {
    struct Group {
        std::size_t chain_before = 0;
        std::size_t longest_chain = 0;
    };

    // An item of a list lies below the operators before and after the list's brackets.
    std::vector<Group> groups(1);
    std::size_t nested = 0;
    std::size_t chain = 0;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (token.is_trivia()) {
            continue;
        }
        groups.back().longest_chain = std::max(groups.back().longest_chain, ++chain);
        if (token.kind == revision::TokenKind::semicolon) {
            groups.assign(1, {});
            nested = chain = 0;
        } else if (token.text == ",") {
            chain = groups.back().chain_before;
        } else if (token.text == "(" || token.text == "[" || revision::is_word(token, "CASE")) {
            groups.push_back({chain, chain});
        } else if (token.text == ")" || token.text == "]" || revision::is_word(token, "END")) {
            chain = groups.back().longest_chain;
            groups.resize(std::max<std::size_t>(groups.size() - 1, 1));
        } else if (deepens(token)) {
            ++nested;
            chain = groups.back().chain_before;
        }
        if (groups.size() - 1 > max_nesting || nested > max_set_operations || chain > max_chain) {
            return SyntaxProblem{"it is nested too deep to be checked", token.offset};
        }
    }
    return std::nullopt;
}

/// Unlike the server, libpg_query refuses a comment inside WITH ORDINALITY, NOT IN, NULLS FIRST
/// and similar pairs. Offsets and line numbers stay the same.
std::string blank_comments(const std::string& sql) {
    std::string result = sql;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (token.is_trivia() && token.kind != revision::TokenKind::whitespace &&
            token.terminated) {
            const auto blank = [](char c) { return c == '\n' ? c : ' '; };
            std::ranges::transform(token.text, result.data() + token.offset, blank);
        }
    }
    return result;
}

/// PostgreSQL 15 allows these as names everywhere; 16 and 17 reserve them in some places.
constexpr std::array<std::string_view, 13> new_keywords{
    "JSON",
    "JSON_ARRAY",
    "JSON_ARRAYAGG",
    "JSON_EXISTS",
    "JSON_OBJECT",
    "JSON_OBJECTAGG",
    "JSON_QUERY",
    "JSON_SCALAR",
    "JSON_SERIALIZE",
    "JSON_TABLE",
    "JSON_VALUE",
    "MERGE_ACTION",
    "SYSTEM_USER"};

struct QuotedKeywords {
    std::string sql;
    std::vector<std::size_t> offsets;  ///< of each added pair of quotes, in `sql`
};

QuotedKeywords quote_new_keywords(const std::string& sql) {
    QuotedKeywords result;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        const auto is = [&token](std::string_view word) { return revision::is_word(token, word); };
        if (token.kind == revision::TokenKind::word && std::ranges::any_of(new_keywords, is)) {
            result.offsets.push_back(result.sql.size());
            // The spaces keep it apart from a quoted name next to it.
            result.sql += " \"" + lower_case(token.text) + "\" ";
        } else {
            result.sql += token.text;
        }
    }
    return result;
}

std::size_t original_offset(const QuotedKeywords& quoted, std::size_t offset) {
    std::size_t added = 0;
    for (const std::size_t start : quoted.offsets) {
        added += start + 1 < offset ? 4U : start < offset ? 1U : 0U;
    }
    return offset - added;
}

/// Returns the last constraint that starts at or before the offset.
Node constraint_at(Node root, std::size_t offset) {
    Node last;
    walk(root, [&](std::string_view key, Node node) {
        const std::int64_t start = node["location"].number();
        if (key == "Constraint" && !node["contype"].text().starts_with("CONSTR_ATTR_") &&
            std::cmp_less_equal(start, offset) && start > last["location"].number()) {
            last = node;
        }
        return true;
    });
    return last;
}

}  // namespace

Node Node::operator[](const char* field) const {
    if (value_ == nullptr || !value_->is_object()) {
        return {};
    }
    const json* const inner = wrapped(*value_);
    const json& object = inner != nullptr ? *inner : *value_;
    const auto found = object.find(field);
    return found == object.end() ? Node{} : Node(&*found);
}

std::string_view Node::type() const {
    if (value_ == nullptr || wrapped(*value_) == nullptr) {
        return {};
    }
    return value_->begin().key();
}

std::string Node::text() const {
    return value_ != nullptr && value_->is_string() ? value_->get<std::string>() : std::string();
}

std::int64_t Node::number() const {
    return value_ != nullptr && value_->is_number() ? value_->get<std::int64_t>() : 0;
}

bool Node::flag() const {
    return value_ != nullptr && value_->is_boolean() && value_->get<bool>();
}

std::vector<Node> Node::items() const {
    std::vector<Node> result;
    if (value_ != nullptr && value_->is_array()) {
        for (const json& each : *value_) {
            result.emplace_back(&each);
        }
    }
    return result;
}

std::vector<std::string> Node::strings() const {
    std::vector<std::string> result;
    for (const Node each : items()) {
        if (each.is("String")) {
            result.push_back(each["sval"].text());
        }
    }
    return result;
}

void walk(Node node, const std::function<bool(std::string_view key, Node)>& visit) {
    std::vector<std::pair<std::string_view, const json*>> open;
    if (node) {
        open.emplace_back(std::string_view{}, node.value_);
    }
    while (!open.empty()) {
        const auto [key, value] = open.back();
        open.pop_back();
        if (value->is_object()) {
            if (wrapped(*value) == nullptr && !visit(key, Node(value))) {
                continue;
            }
            std::vector<std::pair<std::string_view, const json*>> inside;
            for (auto each = value->begin(); each != value->end(); ++each) {
                inside.emplace_back(each.key(), &*each);
            }
            open.insert(open.end(), inside.rbegin(), inside.rend());
        } else if (value->is_array()) {
            for (auto each = value->rbegin(); each != value->rend(); ++each) {
                open.emplace_back(key, &*each);
            }
        }
    }
}

Tree::Tree() : json_(std::make_unique<json>()) {}

Tree::Tree(Tree&&) noexcept = default;
Tree& Tree::operator=(Tree&&) noexcept = default;
Tree::~Tree() = default;

Tree Tree::parse(const std::string& sql) {
    return parse_any_version(sql, PG_QUERY_PARSE_DEFAULT);
}

Tree Tree::parse_embedded(Node expression) {
    return parse_any_version(
        expression["query"].text(), static_cast<int>(expression["parseMode"].number())
    );
}

Tree Tree::parse_any_version(const std::string& sql, int mode) {
    Tree older;
    older.problem_ = too_deep(sql);
    if (older.problem_) {
        return older;
    }
    const std::string code = blank_comments(sql);
    const QuotedKeywords quoted = quote_new_keywords(code);
    older = parse_with_rewrites(quoted.sql, mode);
    if (!older.problem_ || quoted.offsets.empty()) {
        return older;
    }
    older.problem_->offset = original_offset(quoted, older.problem_->offset);
    Tree newer = parse_with_rewrites(code, mode);
    // If both readings fail, the one that got further has found the real mistake.
    if (newer.problem_ && newer.problem_->offset < older.problem_->offset) {
        return older;
    }
    return newer;
}

Tree Tree::parse_with_rewrites(std::string sql, int mode) {
    const std::size_t original_size = sql.size();
    std::vector<SyntaxRewrite> rewrites;
    Tree tree = run_parser(sql, mode);
    while (tree.problem_) {
        std::size_t& offset = tree.problem_->offset;
        auto rewrite = rewrite_newer_syntax(sql, offset);
        if (!rewrite || rewrites.size() == max_syntax_rewrites) {
            // Rewrites go from left to right, so the distance to the end hasn't changed.
            offset = original_size - std::min(original_size, sql.size() - offset);
            return tree;
        }
        sql.replace(rewrite->offset, rewrite->length, rewrite->replacement);
        rewrites.push_back(std::move(*rewrite));
        tree = run_parser(sql, mode);
    }
    for (const SyntaxRewrite& rewrite : rewrites) {
        if (rewrite.flag.empty()) {
            continue;
        }
        if (const Node constraint = constraint_at(Node(tree.json_.get()), rewrite.offset)) {
            const_cast<json&>(*constraint.value_)[std::string(rewrite.flag)] = true;
        } else {
            tree.problem_ = SyntaxProblem{"a constraint's clause is out of place", 0};
            *tree.json_ = json();
        }
    }
    return tree;
}

Tree Tree::run_parser(const std::string& sql, int mode) {
    Tree tree;
    const PgQueryParseResult result = pg_query_parse_opts(sql.c_str(), mode);
    if (result.error != nullptr) {
        tree.problem_ =
            SyntaxProblem{result.error->message, utf8_offset(sql, result.error->cursorpos)};
    } else {
        *tree.json_ = try_parse_json(result.parse_tree);
        convert_newer_tree(*tree.json_);
    }
    pg_query_free_parse_result(result);
    if (tree.json_->is_discarded()) {
        tree.problem_ = SyntaxProblem{"PostgreSQL's parse tree can't be read", 0};
    }
    return tree;
}

Tree Tree::parse_plpgsql(const std::string& body) {
    Tree tree = parse_plpgsql_function("DO " + quote_sql(body, '\''), body);
    if (tree.problem_) {
        const std::string quoted = quote_new_keywords(blank_comments(body)).sql;
        Tree older = parse_plpgsql_function("DO " + quote_sql(quoted, '\''), quoted);
        if (!older.problem_) {
            return older;
        }
    }
    return tree;
}

Tree Tree::parse_plpgsql_function(const std::string& definition, const std::string& body) {
    Tree tree;
    tree.problem_ = too_deep(body);
    if (tree.problem_) {
        return tree;
    }
    const PgQueryPlpgsqlParseResult result = [&] {
#ifdef __SANITIZE_ADDRESS__
        // libpg_query may leak a byte (stderr_buffer) when the body doesn't parse.
        const __lsan::ScopedDisabler not_ours;
#endif
        return pg_query_parse_plpgsql(definition.c_str());
    }();
    if (result.error != nullptr) {
        tree.problem_ = SyntaxProblem{result.error->message, 0};
    } else {
        *tree.json_ = try_parse_json(result.plpgsql_funcs);
    }
    pg_query_free_plpgsql_parse_result(result);
    if (tree.json_->is_discarded()) {
        tree.problem_ = SyntaxProblem{"PL/pgSQL's parse tree can't be read", 0};
    }
    return tree;
}

std::vector<Node> Tree::statements() const {
    if (json_->is_array()) {
        return Node(json_.get()).items();
    }
    std::vector<Node> result;
    for (const Node each : Node(json_.get())["stmts"].items()) {
        result.push_back(each["stmt"]);
    }
    return result;
}

Node Tree::statement() const {
    const auto all = statements();
    return all.size() == 1 ? all.front() : Node();
}

json Tree::release() && {
    return std::move(*json_);
}

}  // namespace tapline::sql
