#include "central/db/sql/text.hpp"

#include <algorithm>
#include <charconv>
#include <span>

#include "central/db/sql/parse_tree.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::sql {

namespace {

using revision::Token;
using revision::TokenKind;
using Tokens = std::span<const Token>;

/// Strings inside strings. Deeper ones count as mentioning every name.
constexpr int max_string_depth = 16;

std::vector<Token> significant_tokens(std::string_view sql) {
    auto tokens = revision::tokenize(sql, revision::Dialect::postgres);
    std::erase_if(tokens, [](const Token& token) { return token.is_trivia(); });
    return tokens;
}

bool spells(const Token& token, const std::string& identifier) {
    return token.kind == TokenKind::word ? lower_case(token.text) == identifier
                                         : token.kind == TokenKind::quoted_identifier &&
                                               token.text == quote_sql(identifier, '"');
}

/// Returns how many of the first tokens spell the name, or 0.
std::size_t match_name(Tokens tokens, const Name& name) {
    if (name.schema.empty()) {
        return spells(tokens[0], name.name) ? 1 : 0;
    }
    const bool matches = tokens.size() >= 3 && tokens[1].text == "." &&
                         spells(tokens[0], name.schema) && spells(tokens[2], name.name);
    return matches ? 3 : 0;
}

std::string string_value(const Token& token) {
    if (token.kind == TokenKind::dollar_string) {
        const std::size_t tag_size = token.text.find('$', 1) + 1;
        return std::string(token.text.substr(tag_size, token.text.size() - 2 * tag_size));
    }
    // The parser knows every kind of escape.
    const Tree tree = Tree::parse("SELECT " + std::string(token.text));
    const auto targets = tree.statement()["targetList"].items();
    return targets.empty() ? "" : targets.front()["val"]["sval"]["sval"].text();
}

bool mentions_at_depth(std::string_view sql, const Name& name, int depth) {
    const auto tokens = significant_tokens(sql);
    for (Tokens rest = tokens; !rest.empty(); rest = rest.subspan(1)) {
        const Token& token = rest.front();
        if (match_name(rest, name) > 0) {
            return true;
        }
        const bool is_string =
            token.kind == TokenKind::string || token.kind == TokenKind::dollar_string;
        if (is_string && token.terminated &&
            token.text.size() > name.schema.size() + name.name.size() &&
            (depth == max_string_depth || mentions_at_depth(string_value(token), name, depth + 1)
            )) {
            return true;
        }
    }
    return false;
}

/// `match` returns how many of the first tokens are to be replaced.
std::string replace_tokens(
    std::string_view sql,
    std::string_view replacement,
    const std::function<std::size_t(Tokens)>& match
) {
    const auto tokens = significant_tokens(sql);
    std::string result;
    std::size_t copied = 0;
    for (Tokens rest = tokens; !rest.empty();) {
        const std::size_t count = match(rest);
        if (count > 0) {
            result.append(sql.substr(copied, rest[0].offset - copied)).append(replacement);
            copied = rest[count - 1].offset + rest[count - 1].text.size();
        }
        rest = rest.subspan(std::max<std::size_t>(count, 1));
    }
    return result.append(sql.substr(copied));
}

}  // namespace

std::string quote(const std::string& identifier) {
    const Tree tree = Tree::parse("DELETE FROM " + identifier);
    const bool is_plain = tree.statement()["relation"]["relname"].text() == identifier;
    return is_plain ? identifier : quote_sql(identifier, '"');
}

std::string quote(const Name& name) {
    return (name.schema.empty() ? "" : quote(name.schema) + ".") + quote(name.name);
}

bool mentions(std::string_view sql, const Name& name) {
    return mentions_at_depth(sql, name, 0);
}

std::string replace_name(std::string_view sql, const Name& name, std::string_view replacement) {
    return replace_tokens(sql, replacement, [&name](Tokens rest) {
        return match_name(rest, name);
    });
}

std::string bind_keys(std::string_view sql, std::string_view parameter) {
    return replace_tokens(sql, parameter, [](Tokens rest) {
        const bool matches = rest.size() >= 2 && rest[0].text == ":" && rest[1].text == "keys" &&
                             rest[1].offset == rest[0].offset + 1;
        return matches ? 2U : 0U;
    });
}

std::string strip_terminator(std::string_view sql) {
    std::string result(sql);
    auto tokens = significant_tokens(sql);
    for (; !tokens.empty() && tokens.back().kind == TokenKind::semicolon; tokens.pop_back()) {
        result[tokens.back().offset] = ' ';
    }
    return std::string(trimmed(result));
}

int highest_parameter(std::string_view sql) {
    int highest = 0;
    for (const Token& token : significant_tokens(sql)) {
        int number = 0;
        if (token.kind == TokenKind::parameter) {
            std::from_chars(token.text.data() + 1, token.text.data() + token.text.size(), number);
        }
        highest = std::max(highest, number);
    }
    return highest;
}

}  // namespace tapline::sql
