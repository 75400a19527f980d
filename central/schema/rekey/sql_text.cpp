#include "central/schema/rekey/sql_text.hpp"

#include <algorithm>
#include <cctype>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "common/error.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::rekey {

namespace {

using revision::Token;
using revision::TokenKind;

/// Returns the offset of a keyword, or npos. PostgreSQL prints keywords in upper case and quotes
/// names that look like one. The parse tree has no positions for keywords.
std::size_t keyword_offset(std::string_view definition, std::string_view keyword) {
    const auto tokens = revision::tokenize(definition, revision::Dialect::postgres);
    const auto token = std::ranges::find(tokens, keyword, &Token::text);
    return token == tokens.end() ? std::string_view::npos : token->offset;
}

bool is_name(const Token& token) {
    return token.kind == TokenKind::word || token.kind == TokenKind::quoted_identifier;
}

}  // namespace

Names names_in(std::string_view sql) {
    Names names;
    for (const Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (is_name(token)) {
            names.emplace_back(token.text);
        }
    }
    return names;
}

std::string bare(std::string_view sql) {
    const Names names = names_in(sql);
    const std::string name = names.empty() ? "" : names.back();
    if (!name.starts_with('"')) {
        return lower_case(name);
    }
    std::string text;
    for (std::size_t i = 1; i + 1 < name.size(); i += name[i] == '"' ? 2U : 1U) {
        text += name[i];
    }
    return text;
}

std::string beside(const std::string& table, const std::string& name) {
    return names_in(table).at(0) + "." + name;
}

std::string clipped_name(const std::string& text) {
    return draft::identifier(utf8_prefix(text, max_name_bytes));
}

std::string word_pattern(const Names& names) {
    Names words;
    for (const std::string& name : names) {
        std::string& word = words.emplace_back();
        for (const char c : bare(name)) {
            word += c != '_' && std::ispunct(static_cast<unsigned char>(c)) != 0 ? "\\" : "";
            word += c;
            word += c == '"' ? "+" : "";  // SQL doubles it
        }
    }
    return draft::literal("(^|[^[:alnum:]_])(" + joined(words, "|") + ")([^[:alnum:]_]|$)");
}

std::string renamed(std::string_view sql, const Renames& renames) {
    std::string text;
    for (const Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        const auto found = renames.find(token.text);
        text += found == renames.end() ? token.text : std::string_view(found->second);
    }
    return text;
}

std::string index_body(std::string_view definition) {
    const std::size_t start = keyword_offset(definition, "USING");
    return std::string(start == std::string_view::npos ? definition : definition.substr(start));
}

std::string in_tablespace(std::string body, const std::string& tablespace) {
    if (tablespace.empty()) {
        return body;
    }
    const std::size_t where = keyword_offset(body, "WHERE");
    return body.insert(std::min(where - 1, body.size()), " TABLESPACE " + tablespace);
}

bool suits_any_type(std::string_view body, const Renames& columns) {
    const sql::Tree tree = sql::Tree::parse("CREATE INDEX ON t " + std::string(body));
    const std::string method = tree.statement()["accessMethod"].text();
    bool suits = method == "btree" || method == "hash";
    // A plain key is no ColumnRef, so this finds only the columns inside expressions.
    walk(tree.statement(), [&](std::string_view key, sql::Node node) {
        if (key == "ColumnRef") {
            suits = suits && std::ranges::none_of(columns, [node](const auto& rename) {
                        return std::ranges::contains(node["fields"].strings(), bare(rename.first));
                    });
        }
        return key != "NullTest" || !node["arg"].is("ColumnRef");
    });
    return suits;
}

std::string replaced_trigger(std::string_view definition, std::string_view condition) {
    const std::size_t when = keyword_offset(definition, "WHEN");
    const std::size_t execute = keyword_offset(definition, "EXECUTE");
    TAPLINE_CHECK(execute != std::string_view::npos);
    std::string text(definition);
    if (!condition.empty() && when < execute) {
        text.insert(execute - 1, " AND " + std::string(condition) + ")");
        text.insert(when + std::string_view("WHEN ").size(), "(");
    } else if (!condition.empty()) {
        text.insert(execute, "WHEN (" + std::string(condition) + ") ");
    }
    return text.insert(std::string_view("CREATE ").size(), "OR REPLACE ");
}

}  // namespace tapline::rekey
